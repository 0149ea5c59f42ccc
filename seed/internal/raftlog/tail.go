package raftlog

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"go.etcd.io/etcd/server/v3/storage/wal"
)

// keptSnapshots limits the snapshot records in a Tail. etcd starts from the newest valid one.
const keptSnapshots = 64

// Snapshot is the position in a snapshot record.
type Snapshot struct{ Term, Index uint64 }

// SnapFileName is the name of the snapshot's .snap file.
func (s Snapshot) SnapFileName() string { return fmt.Sprintf("%016x-%016x.snap", s.Term, s.Index) }

// ReceivedDBName is the name under which etcd keeps a database from the leader until it installs it.
func (s Snapshot) ReceivedDBName() string { return fmt.Sprintf("%016x.snap.db", s.Index) }

// Tail describes the end of a log.
type Tail struct {
	LastIndex uint64 // index of the last entry or valid snapshot
	Commit    uint64
	// LastSegmentFull means that the last segment has reached its size. etcd begins the next one with the same
	// write or, at the latest, after one more.
	LastSegmentFull bool
	// Snapshots are the newest valid snapshot records, oldest first. A record is valid if the commit
	// index covers it. etcd ignores the others, which a crash leaves while it receives a snapshot.
	Snapshots []Snapshot
}

// ReadTail reads the end of a log and verifies its checksums, in constant memory. applied is the
// database's consistent index. ReadTail finds the snapshot records after that index. For that it
// usually needs only the last segment.
func ReadTail(dir string, names []string, applied uint64) (*Tail, error) {
	if _, err := newLog(dir, names); err != nil {
		return nil, err
	}
	// A snapshot record follows the entry with its index, and a segment is named after the index of
	// its next entry.
	from := len(names) - 1
	for from > 0 && lastBefore(names[from]) > applied {
		from--
	}
	t, err := scanTail(dir, names[from:])
	if err == nil && from > 0 && t.LastIndex < max(applied, t.Commit) {
		// After a restart, etcd can name a segment too low, because it forgets the index of a snapshot
		// from the leader. A log that seems too short is therefore read completely.
		return scanTail(dir, names)
	}
	return t, err
}

// lastBefore is the log's last index when etcd began the named segment.
func lastBefore(name string) uint64 {
	_, index, _ := parseName(name)
	return max(index, 1) - 1
}

func scanTail(dir string, names []string) (*Tail, error) {
	var newest newestRecords
	t := &Tail{}
	for _, name := range names {
		var err error
		t.LastSegmentFull, err = scanSegment(filepath.Join(dir, name), newest.add)
		if err != nil {
			return nil, err
		}
	}
	t.LastIndex = cmp.Or(newest.entry.fields()[entryIndex], lastBefore(names[0]))
	t.Commit = newest.state.fields()[stateCommit]
	for _, s := range newest.snapshots {
		if s.Index <= t.Commit {
			t.Snapshots = append(t.Snapshots, s)
			t.LastIndex = max(t.LastIndex, s.Index)
		}
	}
	return t, nil
}

// newestRecords keeps the last records of each type. The last entry ends the log even if an earlier
// one has a higher index, because an entry replaces all entries from its index on.
type newestRecords struct {
	entry, state prefix
	snapshots    []Snapshot
}

func (n *newestRecords) add(kind int64, data *prefix) {
	switch kind {
	case wal.EntryType:
		n.entry = *data
	case wal.StateType:
		n.state = *data
	case wal.SnapshotType:
		if len(n.snapshots) == keptSnapshots {
			n.snapshots = slices.Delete(n.snapshots, 0, 1)
		}
		fields := data.fields()
		n.snapshots = append(n.snapshots, Snapshot{Term: fields[snapshotTerm], Index: fields[snapshotIndex]})
	}
}
