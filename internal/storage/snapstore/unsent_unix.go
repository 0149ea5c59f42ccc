//go:build linux || darwin

package snapstore

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// limitUnsent keeps the kernel from accepting megabytes that it cannot send yet. Otherwise all writes
// of a slow upload would return at once, and the wait for the response would look like a stall.
func limitUnsent(_, _ string, conn syscall.RawConn) error {
	const limit = 64 << 10
	return conn.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, limit) // some sandboxes lack the option
	})
}
