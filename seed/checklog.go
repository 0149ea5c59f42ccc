package seed

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/etcdinit/etcdinit/seed/internal/membersdb"
	"github.com/etcdinit/etcdinit/seed/internal/raftlog"
)

// CheckLog compares the end of the log with the database, which Inspect does only for a short log.
// It returns an error of kind Damaged in these cases:
//
//   - The log ends before the last entry that the database has applied, or before its commit index.
//   - The database is older than the raft snapshot that etcd starts from, and there is no .snap.db
//     file to recover it from.
//   - The last segment has a corrupt record. A torn record that etcd cuts off is not damage.
//
// CheckLog writes nothing and does not change st. It usually reads only the last segment, and its
// memory does not depend on the size of the data. An Empty directory passes. Verify includes this
// check, and returns a State with the Reason and LogLost.
func CheckLog(st *State) error {
	switch st.Kind {
	case Empty:
		return nil
	case Broken:
		return damaged(st)
	case Valid:
	}
	dirs, err := resolvedLayout(st.DataDir, st.WALDir)
	if err != nil {
		return err
	}
	l, err := list(dirs)
	if err != nil {
		return readError(err)
	}
	if len(l.segments) == 0 {
		return changedSince(st, nil)
	}
	db := &membersdb.Contents{}
	if l.db {
		db, err = membersdb.Read(filepath.Join(dirs.data, dbFile), lockWait)
	}
	if err = dbError(err); err == nil {
		err = checkLog(dirs, l, db)
	}
	if d, ok := errors.AsType[*damage](err); ok {
		return damaged(&State{Reason: d.reason})
	}
	return err
}

func checkLog(dirs layout, l *listing, db *membersdb.Contents) error {
	tail, err := raftlog.ReadTail(dirs.wal, l.segments, db.ConsistentIndex)
	if err != nil {
		return readable(err)
	}
	path := filepath.Join(dirs.data, dbFile)
	switch start := startingSnapshot(tail, l, db); {
	case db.ConsistentIndex > tail.Last:
		return lost("%s has applied index %d, but the log in %s ends at %d: the log is an older copy, or its end is lost",
			path, db.ConsistentIndex, dirs.wal, tail.Last)
	case tail.Commit > tail.Last:
		return lost("the log in %s has the commit index %d, but ends at %d", dirs.wal, tail.Commit, tail.Last)
	case start.Index > db.ConsistentIndex && !slices.Contains(l.received, start.Database()):
		return broken("%s has applied index %d, but the log in %s has a snapshot at index %d: the database is an older copy",
			path, db.ConsistentIndex, dirs.wal, start.Index)
	}
	return nil
}

// startingSnapshot is the snapshot that etcd will start from, or the zero value if the tail has none.
func startingSnapshot(tail *raftlog.Tail, l *listing, db *membersdb.Contents) raftlog.Snapshot {
	for _, s := range slices.Backward(tail.Snapshots) {
		if !needsSnapFile(db) || slices.Contains(l.snaps, s.File()) {
			return s
		}
	}
	return raftlog.Snapshot{}
}

// needsSnapFile reports whether the data may belong to etcd 3.6 or older, which ignores a snapshot
// record without its .snap file. etcd 3.7 does not read these files, and 3.8 deletes them.
func needsSnapFile(db *membersdb.Contents) bool {
	var major, minor int
	_, err := fmt.Sscanf(versionOf(db), "%d.%d", &major, &minor)
	return err != nil || major < 3 || major == 3 && minor < 7
}
