package seed

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcdinit/etcdinit/internal/access"
	"github.com/etcdinit/etcdinit/seed/internal/stage"
)

// Ready checks, without writing, whether the next step can be written: a disk ID and a
// seed if the directory is Empty, the removal of the mark if it is Pending. It uses the
// directories, the owner and the room of spec, and Members only for the exact size. The error is the
// one that Prepare, Apply or Release would return: read-only, not permitted, no space or
// the wrong owner (Write), or another run at work (Busy, see Locked).
func Ready(st *State, spec Spec) error {
	if st.Kind == Broken || st.Kind == Valid && !st.Pending {
		return nil
	}
	dirs, err := resolvedLayout(st.DataDir, st.WALDir)
	if err != nil {
		return err
	}
	a := &apply{Plan: bare(spec, dirs), dirs: dirs, act: "seeding"}
	if st.Kind == Valid {
		a.act = "releasing"
		return a.explain(access.Dir(filepath.Join(dirs.data, memberDir)))
	}
	for _, dir := range dirs.all() {
		if err := a.explain(access.Dir(dir)); err != nil {
			return err
		}
	}
	if err := dirs.space(max(a.content.room(), spec.Room)); err != nil {
		return a.explain(err)
	}
	if err := ownable(dirs, spec.Owner); err != nil {
		return err
	}
	return a.explain(unlocked(dirs))
}

// ownable checks that files can be given to the owner, and that the owner can work in the
// existing directories. If a group or others may write there, the owner may be one of them:
// then Apply only warns.
func ownable(dirs layout, owner *Owner) error {
	if owner == nil {
		return nil
	}
	if euid := os.Geteuid(); euid > 0 && owner.UID != euid {
		return &Error{Kind: Write, Msg: fmt.Sprintf("cannot give the files in %s to uid %d (--owner): this program runs as uid %d, and only root can change the owner; run it as root, or as uid %d",
			dirs.data, owner.UID, euid, owner.UID)}
	}
	for _, dir := range dirs.all() {
		info, err := os.Stat(dir)
		if err != nil {
			continue // it is made with the right owner
		}
		if !writableBy(info, stage.Owner(*owner)) && info.Mode().Perm()&0o022 == 0 {
			return &Error{Kind: Write, Msg: fmt.Sprintf("etcd's user %d:%d (--owner) cannot write in %s: chown %d:%d %s", owner.UID, owner.GID, describe(dir), owner.UID, owner.GID, dir)}
		}
	}
	return nil
}

// unlocked checks that no other run works in the directories.
func unlocked(dirs layout) error {
	var held locks
	return errors.Join(held.acquireAll(dirs.existing()), held.release())
}

// OnVolume reports whether the volume of a data directory has a file with this name: in the
// directory itself, or in one above it, up to the volume's root. Many data directories are a folder
// of their volume. The directory need not exist yet. If the volume is not mounted, its file is not
// there, whatever else the directory below the mount point has. A file in / does not count: the
// search ends there when the volume is missing, and / often has its own lost+found.
func OnVolume(dataDir, name string) bool {
	dir, err := filepath.Abs(dataDir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(nearest(dir))
	}
	for err == nil && dir != filepath.Dir(dir) {
		if exists(filepath.Join(dir, name)) {
			return true
		}
		above := filepath.Dir(dir)
		if same, serr := stage.SameDevice(dir, above); serr != nil || !same {
			return false
		}
		dir = above
	}
	return false
}
