package raftlog

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// headLimit limits how much of the first segment Inspect reads.
const headLimit = 1 << 20

// Log describes a write-ahead log.
type Log struct {
	Identity
	// FirstIndex is the index in the name of the oldest segment.
	FirstIndex uint64
	// Pristine means that the log is exactly what Write makes, so no etcd has voted on it.
	Pristine bool
	// EmptyAsSeeded means that the log is exactly what WriteEmpty makes for a joining member, so its etcd has
	// accepted nothing yet.
	EmptyAsSeeded bool
	// Copied means that the log is exactly what WriteFrom makes, so no etcd has accepted anything on
	// it.
	Copied bool
	// JustRestored means that the log begins with a restore from a snapshot, and has no entry after it.
	JustRestored bool
	// RestoredBy34 means that the log begins with a restore by etcdctl 3.4 or older, which records no voters.
	RestoredBy34 bool
	// BootstrapMembers holds the members of the log's first configuration changes.
	BootstrapMembers []*membership.Member
	// ReadToEnd means that every record was read, so LastIndex and Commit are those of the log.
	ReadToEnd bool
	LastIndex uint64 // index of the last entry or valid snapshot record
	// LastTerm is its term.
	LastTerm uint64
	Commit   uint64
	// Snapshots are the snapshot records that the log's commit index covers,
	// as the names of their .snap files (Check and Replay only).
	Snapshots []string
	// StartsFromDatabase means that the log lacks the data with which the member started, because its
	// database was restored or copied from another member (Check and Replay only).
	StartsFromDatabase bool
	// Skips means that a snapshot from the leader has taken the place of some entries (Check and Replay only).
	Skips bool
	// Members and Removed are the result of the committed entries (Replay only).
	Members []*membership.Member
	Removed []types.ID
}

// parseName splits a segment's name; ok is false for other names.
func parseName(name string) (seq, index uint64, ok bool) {
	base, found := strings.CutSuffix(name, ".wal")
	if !found || len(base) != 33 || base[16] != '-' {
		return 0, 0, false
	}
	seq, err1 := strconv.ParseUint(base[:16], 16, 64)
	index, err2 := strconv.ParseUint(base[17:], 16, 64)
	return seq, index, err1 == nil && err2 == nil && base == strings.ToLower(base)
}

// IsSegment reports whether name is that of a segment.
func IsSegment(name string) bool {
	_, _, ok := parseName(name)
	return ok
}

// Inspect reads the head of every segment, and all of a short log. names are the segments of
// dir in ascending order, at least one.
func Inspect(dir string, names []string) (*Log, error) {
	l, err := newLog(dir, names)
	if err != nil {
		return nil, err
	}
	for i, name := range names {
		if err := l.head(filepath.Join(dir, name), i == 0, len(names) == 1); err != nil {
			return nil, err
		}
	}
	return l, nil
}

// Check reads every record of every segment.
func Check(dir string, names []string) (*Log, error) { return check(dir, names, nil) }

func check(dir string, names []string, replayed *replay) (*Log, error) {
	l, err := Inspect(dir, names)
	if err != nil {
		return nil, err
	}
	if err := l.body(dir, names, replayed); err != nil {
		return nil, err
	}
	return l, nil
}

// Identify reads the head of the newest segment only: an etcd may be writing to it.
func Identify(dir string, names []string) (Identity, error) {
	if _, err := newLog(dir, names); err != nil {
		return Identity{}, err
	}
	path := filepath.Join(dir, names[len(names)-1])
	f, err := openSegment(path)
	if err != nil {
		return Identity{}, err
	}
	defer f.Close()
	l := &Log{}
	err = l.header(wal.NewDecoder(f), path, true)
	return l.Identity, err
}

// newLog checks that no segment is missing between the others. The indexes in the names may fall,
// because a new leader can overwrite the entries of an earlier segment.
func newLog(dir string, names []string) (*Log, error) {
	l := &Log{}
	var lastSeq uint64
	for i, name := range names {
		seq, index, ok := parseName(name)
		switch {
		case !ok:
			return nil, fmt.Errorf("%s: not the name of a WAL segment", filepath.Join(dir, name))
		case i == 0:
			l.FirstIndex = index
		case seq != lastSeq+1:
			return nil, fmt.Errorf("%s: segment %d follows segment %d: one is missing", filepath.Join(dir, name), seq, lastSeq)
		}
		lastSeq = seq
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("%s: no WAL segment", dir)
	}
	return l, nil
}

// head reads a segment's checksum and metadata records; in the first segment also what
// follows, up to headLimit, and only up to the end of the bootstrap if there are more segments.
func (l *Log) head(path string, first, only bool) error {
	f, err := openSegment(path)
	if err != nil {
		return err
	}
	defer f.Close()
	dec := wal.NewDecoder(f)
	if err := l.header(dec, path, first); err != nil {
		return err
	}
	if first {
		return l.follow(dec, path, only)
	}
	return nil
}

func (l *Log) header(dec wal.Decoder, path string, first bool) error {
	rec := &walpb.Record{}
	if err := dec.Decode(rec); err != nil {
		return fmt.Errorf("%s: no checksum record at offset 0: %w", path, err)
	}
	if rec.GetType() != wal.CrcType {
		return fmt.Errorf("%s: record of type %d at offset 0, want the checksum record", path, rec.GetType())
	}
	dec.UpdateCRC(rec.GetCrc())
	at := dec.LastOffset()
	if err := dec.Decode(rec); err != nil {
		return fmt.Errorf("%s: no metadata record at offset %d: %w", path, at, err)
	}
	if rec.GetType() != wal.MetadataType {
		return fmt.Errorf("%s: record of type %d at offset %d, want the metadata record", path, rec.GetType(), at)
	}
	var meta etcdserverpb.Metadata
	if err := proto.Unmarshal(rec.GetData(), &meta); err != nil {
		return fmt.Errorf("%s: metadata record at offset %d: %w", path, at, err)
	}
	id := Identity{Member: types.ID(meta.GetNodeID()), Cluster: types.ID(meta.GetClusterID())}
	switch {
	case id.Member == 0:
		return fmt.Errorf("%s: the metadata record names no member", path)
	case first:
		l.Identity = id
	case id != l.Identity:
		return fmt.Errorf("%s: belongs to member %s of cluster %s, the first segment to %s of %s",
			path, id.Member, id.Cluster, l.Member, l.Cluster)
	}
	return nil
}

// follow continues after the metadata record. A damaged record is an error only if etcd would
// not repair it: etcd removes an incomplete last record.
func (l *Log) follow(dec wal.Decoder, path string, only bool) error {
	t := newTrack(l, nil)
	rec := &walpb.Record{}
	// Of a long log, only the bootstrap is needed. It ends with a state record, which a restore follows
	// with a snapshot record.
	for inBootstrap := true; dec.LastOffset() < headLimit && (only || inBootstrap); {
		inBootstrap = t.states == 0
		err := dec.Decode(rec)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			if only {
				t.finish(l)
				untouched := l.FirstIndex == 0 && errors.Is(err, io.EOF)
				l.Pristine = untouched && t.pristine()
				l.EmptyAsSeeded = untouched && t.bare()
				l.Copied = untouched && t.copied()
				l.JustRestored = untouched && t.justRestored()
			}
			break
		}
		if err != nil {
			return fmt.Errorf("%s: at offset %d: %w", path, dec.LastOffset(), err)
		}
		if err := t.add(rec); err != nil {
			return fmt.Errorf("%s: record before offset %d: %w", path, dec.LastOffset(), err)
		}
	}
	l.BootstrapMembers = t.bootstrap
	l.RestoredBy34 = t.restored != nil && len(t.restored.GetConfState().GetVoters()) == 0
	return nil
}

func (l *Log) body(dir string, names []string, replayed *replay) error {
	t := newTrack(l, replayed)
	if err := eachRecord(dir, names, t.add); err != nil {
		return err
	}
	t.finish(l)
	return nil
}

// eachRecord calls fn for every record of the segments, except for the checksum records.
func eachRecord(dir string, names []string, fn func(*walpb.Record) error) (err error) {
	var files []*segmentFile
	defer func() {
		for _, f := range files {
			err = errors.Join(err, f.Close())
		}
	}()
	readers := make([]fileutil.FileReader, 0, len(names))
	for _, name := range names {
		f, oerr := openSegment(filepath.Join(dir, name))
		if oerr != nil {
			return oerr
		}
		files = append(files, f)
		readers = append(readers, f)
	}
	dec := wal.NewDecoder(readers...)
	rec := &walpb.Record{}
	for {
		err := dec.Decode(rec)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			break
		}
		if err != nil {
			return fmt.Errorf("%s: %w", dir, err)
		}
		if rec.GetType() == wal.CrcType {
			if crc := dec.LastCRC(); crc != 0 && rec.Validate(crc) != nil {
				return fmt.Errorf("%s: a segment's checksum does not continue the one before it", dir)
			}
			dec.UpdateCRC(rec.GetCrc())
			continue
		}
		if err := fn(rec); err != nil {
			return fmt.Errorf("%s: %w", dir, err)
		}
	}
	return nil
}

// track follows the records of a log.
type track struct {
	records   int
	entries   uint64
	first     uint64 // index of the first entry; 0: there is none
	last      uint64 // index of the last entry
	lastTerm  uint64
	next      uint64 // the highest index that the next entry may have; 0 if unknown
	state     *raftpb.HardState
	states    int
	snapshots []*walpb.Snapshot
	bootstrap []*membership.Member
	restored  *walpb.Snapshot // the record that ends a restore, or nil
	skips     bool            // a snapshot record was past the last entry
	other     bool            // it has other records than a bootstrap
	replay    *replay
}

// newTrack begins at the first segment of l. If older segments were purged, its name gives the last
// index before it.
func newTrack(l *Log, replayed *replay) *track {
	if l.FirstIndex == 0 {
		return &track{next: 1, replay: replayed}
	}
	return &track{last: l.FirstIndex - 1, replay: replayed}
}

func (t *track) add(rec *walpb.Record) error {
	t.records++
	switch rec.GetType() {
	case wal.EntryType:
		var e raftpb.Entry
		if err := proto.Unmarshal(rec.GetData(), &e); err != nil {
			return fmt.Errorf("entry: %w", err)
		}
		if t.next > 0 && e.GetIndex() > t.next {
			return fmt.Errorf("entry %d follows entry %d", e.GetIndex(), t.next-1)
		}
		t.last = e.GetIndex()
		t.lastTerm = e.GetTerm()
		t.next = e.GetIndex() + 1
		if t.entries == 0 {
			t.first = e.GetIndex()
		}
		t.entries++
		t.configuration(&e)
		if t.replay != nil {
			t.replay.add(&e)
		}
	case wal.StateType:
		var s raftpb.HardState
		if err := proto.Unmarshal(rec.GetData(), &s); err != nil {
			return fmt.Errorf("state: %w", err)
		}
		t.state = &s
		t.states++
	case wal.SnapshotType:
		var s walpb.Snapshot
		if err := proto.Unmarshal(rec.GetData(), &s); err != nil {
			return fmt.Errorf("snapshot: %w", err)
		}
		t.snapshots = append(t.snapshots, &s)
		if s.GetIndex() > t.last {
			t.skips = true
		}
		if t.endsRestore(&s) {
			t.restored = &s
		}
		if t.next > 0 {
			t.next = max(t.next, s.GetIndex()+1)
		}
	case wal.MetadataType, wal.CrcType:
	default:
		return fmt.Errorf("unknown record type %d", rec.GetType())
	}
	return nil
}

// configuration keeps the members of the bootstrap.
func (t *track) configuration(e *raftpb.Entry) {
	if e.GetTerm() != 1 || e.GetType() != raftpb.EntryConfChange || e.GetIndex() != uint64(len(t.bootstrap)+1) || t.states > 0 {
		t.other = true
		return
	}
	var cc raftpb.ConfChange
	var m membership.Member
	if proto.Unmarshal(e.GetData(), &cc) != nil || json.Unmarshal(cc.GetContext(), &m) != nil || uint64(m.ID) != cc.GetNodeId() {
		t.other = true
		return
	}
	t.bootstrap = append(t.bootstrap, &m)
}

// endsRestore reports whether s directly follows the bootstrap and covers it. A running etcd makes no
// snapshot that early.
func (t *track) endsRestore(s *walpb.Snapshot) bool {
	return !t.other && t.states == 1 && t.entries > 0 && s.GetIndex() == t.entries && s.GetTerm() == 1
}

func (t *track) justRestored() bool {
	return t.restored != nil && !t.other && t.begins()
}

func (t *track) pristine() bool {
	return !t.other && len(t.bootstrap) > 0 && t.begins() &&
		t.states == 1 && t.state.GetTerm() == 1 && t.state.GetVote() == 0 &&
		t.state.GetCommit() == t.entries && t.last == t.entries
}

// begins reports whether the log has only the empty snapshot record, or also that of WriteRestored.
func (t *track) begins() bool {
	switch len(t.snapshots) {
	case 1:
		return t.snapshots[0].GetIndex() == 0
	case 2:
		return t.snapshots[0].GetIndex() == 0 && t.snapshots[1].GetIndex() == t.entries && t.snapshots[1].GetTerm() == 1
	}
	return false
}

// fromDatabase reports whether the log does not begin at the first entry, or has a snapshot record
// right after the first configuration, like a restored one. etcd itself makes no snapshot that
// early.
func (t *track) fromDatabase() bool {
	return t.first > 1 || slices.ContainsFunc(t.snapshots, func(s *walpb.Snapshot) bool {
		return s.GetIndex() > 0 && (t.entries == 0 || s.GetIndex() <= uint64(len(t.bootstrap)))
	})
}

func (t *track) copied() bool {
	unused := t.entries == 0 && !t.other && t.states == 1 && t.state.GetVote() == 0
	if !unused || len(t.snapshots) != 2 {
		return false
	}
	first, second := t.snapshots[0], t.snapshots[1]
	return first.GetIndex() == 0 && second.GetIndex() == t.state.GetCommit() && second.GetTerm() == t.state.GetTerm()
}

func (t *track) bare() bool {
	return t.records == 1 && len(t.snapshots) == 1 && t.snapshots[0].GetIndex() == 0
}

// finish gives l the result after the last record.
func (t *track) finish(l *Log) {
	l.ReadToEnd = true
	l.Snapshots = nil
	l.LastIndex, l.LastTerm = t.last, t.lastTerm
	l.StartsFromDatabase = t.fromDatabase()
	l.Skips = t.skips
	l.Commit = t.state.GetCommit()
	for _, s := range t.snapshots {
		if s.GetIndex() == 0 || s.GetIndex() > l.Commit { // etcd ignores a record above the commit index
			continue
		}
		l.Snapshots = append(l.Snapshots, Snapshot{Term: s.GetTerm(), Index: s.GetIndex()}.SnapFileName())
		if s.GetIndex() >= l.LastIndex {
			l.LastIndex, l.LastTerm = s.GetIndex(), s.GetTerm()
		}
	}
}
