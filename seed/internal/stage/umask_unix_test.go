//go:build unix && !solaris && !illumos && !aix

package stage

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestUmaskChangesOnlyForTheOwner(t *testing.T) {
	defer unix.Umask(unix.Umask(0))
	for mask, want := range map[int]int{0: 0, 0o022: 0o022, 0o027: 0o027, 0o077: 0o077, 0o222: 0o022, 0o777: 0o077} {
		unix.Umask(mask)
		var during int
		err := WithOwnerRights(func() error {
			during = unix.Umask(0)
			unix.Umask(during)
			return nil
		})
		if after := unix.Umask(0); err != nil || during != want || after != mask {
			t.Errorf("umask %03o: %03o during the call and %03o after it, want %03o during it; error %v", mask, during, after, want, err)
		}
	}
}
