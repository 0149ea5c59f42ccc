//go:build darwin || freebsd

package fsaccess

import "golang.org/x/sys/unix"

// blockSize is the unit of the counts.
func blockSize(fs *unix.Statfs_t) int64 { return int64(fs.Bsize) }
