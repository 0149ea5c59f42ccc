package seed

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/seed/internal/membersdb"
	"github.com/etcdinit/etcdinit/seed/internal/raftlog"
)

// Verify is Inspect, but damage is an error of kind Damaged. With deep it also reads every
// record of the log and every page of the database, and compares the two. It writes nothing.
// An empty directory is not an error.
func Verify(dataDir, walDir string, deep bool) (*State, error) {
	dirs, err := resolvedLayout(dataDir, walDir)
	if err != nil {
		return nil, err
	}
	st, err := steady(dirs, func() (*State, error) { return verify(dirs, deep) })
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
	if err != nil || st.Kind != Valid || !deep {
		return st, err
	}
	err = verifyDeep(st, fd)
	if d, ok := errors.AsType[*damage](err); ok {
		st.Kind, st.Reason, st.Pristine, st.LogLost = Broken, d.reason, false, d.lost
		return st, nil
	}
	return st, err
}

func damaged(st *State) error {
	return &Error{Kind: Damaged, Msg: "data directory is not valid: " + st.Reason + "; nothing was changed"}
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
	if err := membersdb.Check(path, lockWait); err != nil {
		return dbError(err)
	}
	switch {
	case fd.db.ConsistentIndex > log.Last:
		return broken("%s has applied index %d, but the log in %s ends at %d", path, fd.db.ConsistentIndex, st.WALDir, log.Last)
	case log.Commit > log.Last:
		return broken("%s says that index %d is committed, but ends at %d", st.WALDir, log.Commit, log.Last)
	}
	return snapshotFile(st, fd, log)
}

// snapshotFile: a log whose beginning was purged starts from a snapshot, and up to etcd 3.7
// one of those files must exist.
func snapshotFile(st *State, fd *found, log *raftlog.Log) error {
	if log.FirstIndex == 0 || !needsSnap(fd.db) {
		return nil
	}
	for _, name := range log.Snapshots {
		if slices.Contains(fd.listing.snaps, name+".snap") {
			return nil
		}
	}
	return broken("the log in %s begins at index %d and needs a snapshot, but %s has none of the %d that the log names",
		st.WALDir, log.FirstIndex, filepath.Join(st.DataDir, snapDir), len(log.Snapshots))
}

func needsSnap(db *membersdb.Contents) bool {
	var major, minor int
	n, err := fmt.Sscanf(db.StorageVersion, "%d.%d", &major, &minor)
	return err != nil || n != 2 || major < 3 || major == 3 && minor < 8
}

// Identity is the member and cluster that a directory belongs to.
type Identity struct {
	MemberID  types.ID
	ClusterID types.ID
	Record    *Record // nil if it is missing or cannot be used
}

// Identify returns the member and cluster that a directory belongs to. It reads the start of
// the log segments and the record, not the database, so it works while etcd is running. If
// there is no log, the error is of kind Foreign.
func Identify(dataDir, walDir string) (Identity, error) {
	dirs, err := resolvedLayout(dataDir, walDir)
	if err != nil {
		return Identity{}, err
	}
	l, err := list(dirs)
	if err != nil {
		return Identity{}, readError(err)
	}
	if len(l.segments) == 0 {
		return Identity{}, &Error{Kind: Foreign, Msg: dirs.data + " holds no member: there is no WAL segment in " + dirs.wal}
	}
	id, err := raftlog.Identify(dirs.wal, l.segments)
	if err != nil {
		if err = readable(err); errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
			return Identity{}, err
		}
		return Identity{}, &Error{Kind: Damaged, Msg: "data directory is not valid", Err: err}
	}
	found := Identity{MemberID: id.Member, ClusterID: id.Cluster}
	if rec, err := openRecord(filepath.Join(dirs.data, recordFileName)); err == nil && rec.MemberID == id.Member && rec.ClusterID == id.Cluster {
		found.Record = rec
	}
	return found, nil
}
