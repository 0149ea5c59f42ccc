//go:build unix

package snapstore

import (
	"os"
	"syscall"

	"github.com/etcdinit/etcdinit/internal/base/atomicfile"
)

// giveToOwnerOf makes the owner of dir the owner of a file that root has created in it, so that the
// service's user can restore it.
func giveToOwnerOf(dir string, f *os.File) {
	if info, err := os.Stat(dir); err == nil && os.Geteuid() == 0 {
		if owner, ok := info.Sys().(*syscall.Stat_t); ok {
			// Some network file systems choose the owner themselves.
			_ = atomicfile.GiveTo(f, atomicfile.Owner{UID: int(owner.Uid), GID: int(owner.Gid)})
		}
	}
}
