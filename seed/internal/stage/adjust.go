package stage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// entry is an open file or directory. Tests replace it by one on a mount that refuses changes.
type entry interface {
	Name() string
	Stat() (fs.FileInfo, error)
	Chmod(fs.FileMode) error
	Chown(uid, gid int) error
}

// adjust sets the mode and the owner of f. Some mounts dictate them, such as SMB, or NFS that
// squashes root. etcd runs there too, so a refusal is ignored if etcd's user can use f as it is.
func adjust(f entry, inParent access, owner *Owner) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	var modeErr, ownerErr error
	mode := inParent.mode(info, owner)
	if info.Mode().Perm() != mode.Perm() {
		modeErr = f.Chmod(mode)
	}
	if modeErr != nil && !refusedByMount(modeErr) {
		return modeErr
	}
	now, known := OwnerOf(info)
	if owner != nil && (!known || now != *owner) {
		ownerErr = f.Chown(owner.UID, owner.GID)
	}
	refusal := modeErr
	if ownerErr != nil {
		refusal = fmt.Errorf("owner of %s is %d:%d, etcd user is %d:%d: %w",
			f.Name(), now.UID, now.GID, owner.UID, owner.GID, ownerErr)
	}
	if refusal == nil || !refusedByMount(refusal) {
		return refusal
	}
	info, err = f.Stat() // One of the two changes may have succeeded.
	if err != nil {
		return err
	}
	if !usableBy(owner, f.Name(), info) {
		return refusal
	}
	if mode&groupRights != 0 && !grants(info, Owner{UID: anyUser, GID: inParent.gid}) {
		return refusal // In a pod, etcd may be any user of the volume's group.
	}
	return nil
}

// refusedByMount tells a change that is not allowed from a failure of the disk. EINVAL is the
// answer for an owner that an NFS server or a user namespace cannot map.
func refusedByMount(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) ||
		errors.Is(err, syscall.EINVAL)
}

const (
	groupRights = 0o070
	// anyUser is the UID of a user who owns no file.
	anyUser = -1
)

// usableBy reports whether a user has all rights that etcd needs on the entry at path. For this
// process's user, the system is asked, because a mount may show that user as another one.
func usableBy(user *Owner, path string, info fs.FileInfo) bool {
	if user == nil || user.UID == os.Geteuid() {
		return hasRights(path, neededRights(info))
	}
	return grants(info, *user)
}

// grants reports whether the mode of an entry gives a user all rights that etcd needs.
func grants(info fs.FileInfo, user Owner) bool {
	owner, known := OwnerOf(info)
	rights := info.Mode().Perm()
	switch {
	case !known:
		return false
	case owner.UID == user.UID:
		rights >>= 6
	case owner.GID == user.GID:
		rights >>= 3
	}
	needed := neededRights(info)
	return rights&needed == needed
}

// neededRights are the rights that etcd needs on an entry, as the lowest three bits of a mode.
func neededRights(info fs.FileInfo) fs.FileMode {
	if info.IsDir() {
		return 0o7
	}
	return 0o6
}
