//go:build linux || darwin

package fsaccess

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Idle reports whether this user can read a file, and no process holds the exclusive lock that etcd takes
// on its database. It does not wait. On a file system without locks, every readable file is idle.
func Idle(path string) bool {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	return !errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB), unix.EWOULDBLOCK)
}

// TryLock takes an exclusive lock that lasts until f is closed. It returns false only if the file is already locked,
// so it returns true on a file system without locks.
func TryLock(f *os.File) bool {
	return !errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK)
}
