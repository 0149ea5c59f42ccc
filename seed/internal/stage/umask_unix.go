//go:build unix && !solaris && !illumos && !aix

package stage

import (
	"fmt"
	"os"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// ownerRights are the bits of a mode that concern the owner.
const ownerRights = 0o700

// umaskLock guards the umask, because the process has only one.
var umaskLock sync.Mutex //nolint:gochecknoglobals // guards a thing that is itself global

// WithOwnerRights runs fn with a umask that leaves all rights to the owner. etcd's WAL and bbolt open
// the files that they have just made, and with a umask of 0777 even the owner could not. Any other umask
// stays as it is, because it also applies to the files of a program that imports this module.
func WithOwnerRights(fn func() error) error {
	umaskLock.Lock()
	mask := umask()
	if mask&ownerRights == 0 {
		umaskLock.Unlock()
		return fn()
	}
	defer umaskLock.Unlock()
	unix.Umask(mask &^ ownerRights)
	defer unix.Umask(mask)
	return fn()
}

// umask returns the process's umask. Without Linux's /proc, the only way to read it is to set it for
// an instant.
func umask() (mask int) {
	status, _ := os.ReadFile("/proc/self/status") // after an error, the line is missing
	_, value, _ := strings.Cut(string(status), "\nUmask:")
	if _, err := fmt.Sscanf(value, "%o", &mask); err == nil {
		return mask
	}
	mask = unix.Umask(0o077)
	unix.Umask(mask)
	return mask
}
