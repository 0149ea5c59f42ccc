//go:build unix

package snapstore

import (
	"os"
	"syscall"
)

// giveToOwnerOf makes the owner of dir the owner of a file that root has created in it, so that the
// service's user can restore it.
func giveToOwnerOf(dir string, f *os.File) {
	if info, err := os.Stat(dir); err == nil && os.Geteuid() == 0 {
		if owner, ok := info.Sys().(*syscall.Stat_t); ok {
			_ = f.Chown(int(owner.Uid), int(owner.Gid)) // some network file systems choose the owner themselves
		}
	}
}
