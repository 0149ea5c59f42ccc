package fsaccess

import "golang.org/x/sys/unix"

// blockSize is the unit of the counts. Bsize is only the best size of a transfer, which is 1 MiB on
// virtiofs. The kernel copies it to Frsize if a file system sets none.
func blockSize(fs *unix.Statfs_t) int64 {
	return int64(fs.Frsize) //nolint:unconvert // The type differs by architecture.
}
