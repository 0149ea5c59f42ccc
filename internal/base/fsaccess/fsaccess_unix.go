//go:build unix

package fsaccess

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// writable asks the system, which knows about read-only mounts, ACLs, capabilities and
// immutable files. It uses no flag: with one, the library treats EPERM as a missing system
// call and checks only the mode.
func writable(path string, dir bool) error {
	var mode uint32 = unix.W_OK
	if dir {
		mode |= unix.X_OK
	}
	if err := unix.Faccessat(unix.AT_FDCWD, path, mode, 0); err != nil {
		return &os.PathError{Op: "write", Path: path, Err: err}
	}
	return nil
}

// ClosedTo says why another user cannot read the file at path, if that is certain: the file,
// or a directory above it, belongs to another user, and neither its group nor others may read
// it. A negative user means this one.
func ClosedTo(path string, user int) error {
	if user <= 0 {
		return nil
	}
	at, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	for right := fs.FileMode(0o044); ; right = 0o011 {
		info, err := os.Stat(at)
		if err != nil {
			return err
		}
		if s, ok := info.Sys().(*syscall.Stat_t); ok && int(s.Uid) != user && info.Mode().Perm()&right == 0 {
			return &os.PathError{Op: "open", Path: at, Err: fs.ErrPermission}
		}
		if at == filepath.Dir(at) {
			return nil
		}
		at = filepath.Dir(at)
	}
}

// trusted reports whether the link belongs to this user, or to the owner of its directory.
func trusted(link, dir fs.FileInfo) bool {
	l, ok := link.Sys().(*syscall.Stat_t)
	d, also := dir.Sys().(*syscall.Stat_t)
	if !ok || !also {
		return false
	}
	return int(l.Uid) == os.Geteuid() || l.Uid == d.Uid
}

// OwnerOf returns the user and the group that own the file at path.
func OwnerOf(path string) (uid, gid int, known bool) {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return 0, 0, false
	}
	return int(st.Uid), int(st.Gid), true
}
