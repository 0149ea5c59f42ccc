//go:build unix

package snapstore

import (
	"os"
	"syscall"
	"testing"
)

func TestAFileOfRootBelongsToTheOwnerOfTheDirectory(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	dir := t.TempDir()
	must(t, os.Chown(dir, 1234, 5678))
	must(t, put(t.Context(), NewStore(Location{Dir: dir}, S3Options{}), []byte("data")))
	info, err := os.Stat(dir + "/f")
	must(t, err)
	if owner, ok := info.Sys().(*syscall.Stat_t); !ok || owner.Uid != 1234 || owner.Gid != 5678 || info.Mode() != 0o600 {
		t.Errorf("mode %s, %+v", info.Mode(), owner)
	}
}
