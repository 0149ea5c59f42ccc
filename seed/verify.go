package seed

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/etcdinit/etcdinit/seed/internal/membersdb"
	"github.com/etcdinit/etcdinit/seed/internal/raftlog"
)

// Verify is Inspect and CheckLog together, and damage is an error of kind Damaged. With deep it also
// reads every record of the log and every page and value of the database. It writes nothing. An empty
// directory is not an error.
func Verify(dataDir, walDir string, deep bool) (*State, error) {
	dirs, err := resolvedLayout(dataDir, walDir)
	if err != nil {
		return nil, err
	}
	st, err := readUnchanged(dirs, func() (*State, error) { return verify(dirs, deep) })
	if err != nil {
		return nil, err
	}
	if st.Kind == Broken {
		return st, damaged(st)
	}
	return st, nil
}

func verify(dirs layout, deep bool) (*State, error) {
	st, fd, err := examine(dirs)
	if err != nil || st.Kind != Valid {
		return st, err
	}
	if err = checkLog(dirs, fd.listing, fd.db); err == nil && deep {
		err = verifyDeep(st, fd)
	}
	if d, ok := errors.AsType[*damage](err); ok {
		st.Kind, st.Reason, st.Pristine, st.LogLost = Broken, d.reason, false, d.lost
		return st, nil
	}
	return st, err
}

func verifyDeep(st *State, fd *found) error {
	log, err := raftlog.Check(st.WALDir, fd.listing.segments)
	if err != nil {
		return readable(err)
	}
	if st.LogAlone {
		return nil
	}
	path := filepath.Join(st.DataDir, dbFile)
	if _, err := membersdb.Check(path, lockWait); err != nil {
		return dbError(err)
	}
	return checkSnapFile(st, fd, log)
}

// checkSnapFile checks that a log whose beginning was purged has a .snap file to start from, if its
// etcd needs one.
func checkSnapFile(st *State, fd *found, log *raftlog.Log) error {
	if log.FirstIndex == 0 || !needsSnapFile(fd.db) {
		return nil
	}
	for _, name := range log.Snapshots {
		if slices.Contains(fd.listing.snaps, name) {
			return nil
		}
	}
	return broken("the log in %s begins at index %d and needs a snapshot, but %s has none of the %d that the log names",
		st.WALDir, log.FirstIndex, filepath.Join(st.DataDir, snapDir), len(log.Snapshots))
}
