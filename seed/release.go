package seed

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdinit/etcdinit/seed/internal/stage"
)

// Confirm syncs what Inspect has found, before it is reported to other members: the run
// that wrote it may have been killed before its last sync. It opens files only for
// reading. If the directory has changed since st, the error is of kind Changed.
func Confirm(st *State) error {
	if !stage.Supported {
		return unsupported("making a data directory durable")
	}
	dirs, err := resolvedLayout(st.DataDir, st.WALDir)
	if err == nil {
		err = confirm(dirs, st)
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	if errors.Is(err, fs.ErrNotExist) {
		return otherNow(st, err)
	}
	if err != nil {
		return &Error{Kind: Write, Msg: "cannot make " + st.DataDir + " durable", Err: err}
	}
	now, err := look(dirs)
	if err == nil && now != st.Sight {
		err = otherNow(st, nil)
	}
	return err
}

func confirm(dirs layout, st *State) error {
	switch {
	case st.Kind == Empty && st.DiskID != "":
		t, err := readTokens(dirs)
		if err != nil {
			return err
		}
		if t.same() != st.DiskID || t.bound() {
			return otherNow(st, nil)
		}
		return t.sync(st.DiskID)
	case st.Kind == Valid:
		// A disk ID that is still there could be bound again.
		t, err := readTokens(dirs)
		if err != nil {
			return err
		}
		if len(t.paths()) > 0 {
			return &Error{Kind: Changed, Msg: "the seed in " + st.DataDir + " is not finished: its disk ID is still there"}
		}
		return confirmSeed(dirs, st)
	}
	return &Error{Kind: Changed, Msg: st.DataDir + " has no data to sync"}
}

func confirmSeed(dirs layout, st *State) error {
	l, err := list(dirs)
	if err != nil {
		return err
	}
	if len(l.segments) == 0 {
		return otherNow(st, nil)
	}
	member := filepath.Join(dirs.data, memberDir)
	files := []string{filepath.Join(dirs.wal, l.segments[0])}
	if l.db {
		files = append(files, filepath.Join(dirs.data, dbFile))
	}
	if l.record {
		files = append(files, filepath.Join(dirs.data, recordFileName))
	}
	for _, name := range l.markNames() {
		files = append(files, filepath.Join(member, name))
	}
	files = slices.DeleteFunc(files, func(path string) bool { // opening a FIFO would wait for a writer
		info, err := os.Stat(path)
		return err == nil && !info.Mode().IsRegular()
	})
	if err := stage.Sync(files...); err != nil {
		return err
	}
	if err := stage.Sync(filepath.Join(dirs.data, snapDir), dirs.wal, member, dirs.data); err != nil {
		return err
	}
	if dirs.separate {
		if err := stage.SyncParent(dirs.wal); err != nil {
			return err
		}
	}
	return stage.SyncParent(dirs.data)
}

// otherNow: the caller must inspect and decide again.
func otherNow(st *State, cause error) error {
	return &Error{Kind: Changed, Msg: st.DataDir + " has changed since it was inspected: run again", Err: cause}
}

// Release durably removes the mark "not released yet". It does so only in the very
// directory that st describes: it opens member/, compares its identity with st.Sight and
// its record with st, and removes the mark through that handle. It succeeds if the mark is
// already gone. If the directory has changed, the error is of kind Changed: inspect it and
// decide again.
func Release(st *State) error {
	return withMember(st, "release", func(h *stage.Handle) error {
		// A withdrawal that was interrupted leaves the mark of a half seed. It must not outlast the
		// release: without its wal volume, a member's data would be taken for such a half.
		names := marksOf(st)
		if half := filepath.Base(halfFile); h.Has(half) {
			names = append([]string{half}, names...)
		}
		for _, name := range names {
			if err := h.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		return h.Sync()
	})
}

// Unrelease puts the mark back, durably and through the same checks as Release. If an etcd has
// run on the seed, or it never needed a release, the error is of kind Foreign.
func Unrelease(st *State) error {
	if r := st.Record; st.Kind == Valid && (!st.Pristine || r != nil && r.Kind != RecordBirth && r.Kind != RecordJoin) {
		return &Error{Kind: Foreign, Msg: "the data in " + st.DataDir + " are in use, or never needed a release; nothing was changed"}
	}
	return withMember(st, "take back the release of", func(h *stage.Handle) error {
		name := marksOf(st)[0]
		if err := h.WriteFile(name, pendingText); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		return h.Sync()
	})
}

// marksOf lists the names of st's mark; seeds of the second edition have a record.
func marksOf(st *State) []string {
	old := filepath.Base(pendingFile)
	if st.Record == nil {
		return []string{old}
	}
	return []string{markName(st.ClusterID), old}
}

// withMember calls fn with a handle of member/, after checking that it is the one that st
// describes; it must still be there afterwards.
func withMember(st *State, what string, fn func(*stage.Handle) error) (err error) {
	if !stage.Supported {
		return unsupported("releasing a seed")
	}
	if st.Kind != Valid || !st.Sight.member.Known() {
		return &Error{Kind: Changed, Msg: st.DataDir + " holds no seed to " + what}
	}
	path := filepath.Join(st.DataDir, memberDir)
	h, err := stage.OpenHandle(path)
	if err != nil {
		return otherNow(st, err)
	}
	defer func() { err = errors.Join(err, h.Close()) }()
	if err := sameSeed(st, h); err != nil {
		return err
	}
	if err := fn(h); err != nil {
		return &Error{Kind: Write, Msg: "cannot " + what + " the seed in " + st.DataDir, Err: err}
	}
	if info, err := os.Lstat(path); err != nil || stage.IDOf(info) != h.ID() {
		return otherNow(st, err)
	}
	return nil
}

// sameSeed: the open directory is the one that st describes.
func sameSeed(st *State, h *stage.Handle) error {
	if h.ID() != st.Sight.member {
		return otherNow(st, nil)
	}
	f, err := h.Open(filepath.Base(recordFileName))
	if errors.Is(err, fs.ErrNotExist) && st.Record == nil {
		return nil
	}
	if err != nil {
		return otherNow(st, err)
	}
	rec, err := readRecord(f)
	err = errors.Join(err, f.Close())
	if err != nil || st.Record == nil || rec.ClusterID != st.ClusterID || rec.DiskID != st.Record.DiskID || rec.MemberID != st.MemberID {
		return otherNow(st, err)
	}
	return nil
}
