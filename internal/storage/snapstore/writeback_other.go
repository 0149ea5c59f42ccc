//go:build !linux

package snapstore

import "os"

// startWriteback does nothing: only Linux can start the writeback of a part of a file.
func startWriteback(*os.File, int64, int64) {}
