//go:build linux || darwin

package fsaccess

import "golang.org/x/sys/unix"

// FreeSpace returns the bytes that a user without privileges can still write to dir.
func FreeSpace(dir string) (free int64, known bool) {
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) != nil || fs.Blocks == 0 {
		return 0, false
	}
	return int64(fs.Bavail) * int64(fs.Bsize), true // the types of both differ by platform
}
