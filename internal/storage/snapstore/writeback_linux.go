package snapstore

import (
	"os"

	"golang.org/x/sys/unix"
)

// startWriteback asks the kernel to write a part of a file to the disk, and does not wait.
func startWriteback(f *os.File, offset, n int64) {
	_ = unix.SyncFileRange(int(f.Fd()), offset, n, unix.SYNC_FILE_RANGE_WRITE) // the final sync reports errors
}
