//go:build !linux && !darwin

package snapstore

import "syscall"

// limitUnsent does nothing: this system has no TCP_NOTSENT_LOWAT.
func limitUnsent(_, _ string, _ syscall.RawConn) error { return nil }
