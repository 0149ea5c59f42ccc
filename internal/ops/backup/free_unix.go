//go:build linux || darwin

package backup

import "golang.org/x/sys/unix"

// spaceOf measures the file system of dir.
func spaceOf(dir string) (_ space, known bool) {
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) != nil || fs.Blocks == 0 {
		return space{}, false
	}
	block := int64(fs.Bsize) // The types of the fields differ by platform.
	return space{free: int64(fs.Bavail) * block, total: int64(fs.Blocks) * block}, true
}
