package seed

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdinit/etcdinit/seed/internal/stage"
)

// Sync syncs the files that Inspect found. Call it before reporting them to other members, because
// the run that wrote them may have been killed before its last sync. Sync opens files only for
// reading. If the directory has changed since st was obtained, the error is of kind Changed.
func Sync(st *State) error {
	if !stage.Supported {
		return unsupported("making a data directory durable")
	}
	dirs, err := resolvedLayout(st.DataDir, st.WALDir)
	if err == nil {
		err = syncState(dirs, st)
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	if errors.Is(err, fs.ErrNotExist) {
		return changedSince(st, err)
	}
	if err != nil {
		return &Error{Kind: Write, Msg: "cannot make " + st.DataDir + " durable", Err: err}
	}
	now, err := fingerprint(dirs)
	if err == nil && now != st.Fingerprint {
		err = changedSince(st, nil)
	}
	return err
}

func syncState(dirs layout, st *State) error {
	switch {
	case st.Kind == Empty && st.DiskID != "":
		t, err := readDiskIDDirs(dirs)
		if err != nil {
			return err
		}
		if t.commonID() != st.DiskID || t.committed() {
			return changedSince(st, nil)
		}
		return t.sync(st.DiskID)
	case st.Kind == Valid:
		// A disk ID that is still there could take another seed.
		t, err := readDiskIDDirs(dirs)
		if err != nil {
			return err
		}
		if len(t.paths()) > 0 {
			return &Error{Kind: Changed, Msg: "the seed in " + st.DataDir + " is not finished: its disk ID is still there"}
		}
		return syncSeed(dirs, st)
	}
	return &Error{Kind: Changed, Msg: st.DataDir + " has no data to sync"}
}

func syncSeed(dirs layout, st *State) error {
	l, err := list(dirs)
	if err != nil {
		return readError(err)
	}
	if len(l.segments) == 0 {
		return changedSince(st, nil)
	}
	member := filepath.Join(dirs.data, memberDir)
	files := []string{filepath.Join(dirs.wal, l.segments[0])}
	if l.hasDB {
		files = append(files, filepath.Join(dirs.data, dbFile))
	}
	if l.hasMetadata {
		files = append(files, filepath.Join(dirs.data, metadataFile))
	}
	for _, name := range l.markerNames() {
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
	if dirs.separateWAL {
		if err := stage.SyncParent(dirs.wal); err != nil {
			return err
		}
	}
	return stage.SyncParent(dirs.data)
}
