// Package raftlog writes the initial write-ahead log that stock etcd would create, and reads existing
// logs without modifying them.
package raftlog

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

// FirstSegment is the name of the segment that a fresh log consists of.
const FirstSegment = "0000000000000000-0000000000000000.wal"

// Identity is the content of every segment's metadata record.
type Identity struct {
	Member  types.ID
	Cluster types.ID
}

// SegmentSize is the preallocated length of a segment in bytes.
func SegmentSize() int64 { return wal.SegmentSizeBytes }

// Write makes the directory dir, which must not exist, with the one segment that a stock etcd
// has written before its first vote: metadata, the empty snapshot, one ConfChange for each
// member, and the state {term 1, vote 0, commit N}. members must be in ascending order of
// their IDs. The caller makes it durable. etcd's own wal package writes these records:
//
//	crc        0
//	metadata   {member ID, cluster ID}
//	snapshot   {index 0, term 0}
//	entry 1…N  term 1, ConfChange AddNode or AddLearnerNode,
//	           with {"id","peerURLs","isLearner","name"} as JSON; no client URLs
//	state      {term 1, vote 0, commit N}
//	zeros      to the preallocated length
func Write(dir string, id Identity, members []*membership.Member) error {
	return create(dir, id, func(w *wal.WAL) error { return bootstrap(w, members) })
}

// WriteRestored is Write plus the record of a snapshot after the configuration changes: the
// members start with a database, and a member that joins later needs it, too. Without that
// record, the leader's log would seem complete, and it would send only the log.
func WriteRestored(dir string, id Identity, members []*membership.Member) error {
	return create(dir, id, func(w *wal.WAL) error {
		if err := bootstrap(w, members); err != nil {
			return err
		}
		return w.SaveSnapshot(&walpb.Snapshot{Index: new(uint64(len(members))), Term: new(uint64(1)), ConfState: Conf(members)})
	})
}

// bootstrap adds the configuration changes and the state after them.
func bootstrap(w *wal.WAL, members []*membership.Member) error {
	entries := make([]*raftpb.Entry, 0, len(members))
	for i, m := range members {
		// In the log, members have no client URLs: those are published later.
		inLog := membership.Member{
			ID:             m.ID,
			RaftAttributes: m.RaftAttributes,
			Name:           m.Name,
		}
		ctx, err := json.Marshal(inLog)
		if err != nil {
			return fmt.Errorf("member %s: %w", m.Name, err)
		}
		change := raftpb.ConfChangeAddNode
		if m.IsLearner {
			change = raftpb.ConfChangeAddLearnerNode
		}
		data, err := proto.Marshal(&raftpb.ConfChange{Type: change.Enum(), NodeId: new(uint64(m.ID)), Context: ctx})
		if err != nil {
			return fmt.Errorf("member %s: %w", m.Name, err)
		}
		entries = append(entries, &raftpb.Entry{
			Type:  raftpb.EntryConfChange.Enum(),
			Term:  new(uint64(1)),
			Index: new(uint64(i + 1)),
			Data:  data,
		})
	}
	return w.Save(&raftpb.HardState{Term: new(uint64(1)), Vote: new(uint64(0)), Commit: new(uint64(len(members)))}, entries)
}

// WriteFrom makes the log of a member whose database has applied index, of that term: it
// begins after that point, and the member has not voted.
func WriteFrom(dir string, id Identity, index, term uint64, conf *raftpb.ConfState) error {
	return create(dir, id, func(w *wal.WAL) error {
		if err := w.Save(&raftpb.HardState{Term: new(term), Vote: new(uint64(0)), Commit: new(index)}, nil); err != nil {
			return err
		}
		return w.SaveSnapshot(&walpb.Snapshot{Index: new(index), Term: new(term), ConfState: conf})
	})
}

// Conf is the raft configuration of a list of members.
func Conf(members []*membership.Member) *raftpb.ConfState {
	conf := &raftpb.ConfState{}
	for _, m := range members {
		if m.IsLearner {
			conf.Learners = append(conf.Learners, uint64(m.ID))
		} else {
			conf.Voters = append(conf.Voters, uint64(m.ID))
		}
	}
	return conf
}

// WriteEmpty makes the directory dir, which must not exist, with the one segment with which a
// stock etcd joins a running cluster: only metadata and the empty snapshot. The leader sends
// everything else. The caller makes it durable.
func WriteEmpty(dir string, id Identity) error {
	return create(dir, id, func(*wal.WAL) error { return nil })
}

// create makes a log with its metadata and the empty snapshot, and lets fill add records.
func create(dir string, id Identity, fill func(*wal.WAL) error) (err error) {
	// etcd's wal package panics if its own clean-up fails.
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("write %s: %v", filepath.Join(dir, FirstSegment), r)
		}
	}()
	metadata, err := proto.Marshal(&etcdserverpb.Metadata{
		NodeID:    new(uint64(id.Member)),
		ClusterID: new(uint64(id.Cluster)),
	})
	if err != nil {
		return err
	}
	w, err := wal.Create(zap.NewNop(), dir, metadata)
	if err != nil {
		return err
	}
	w.SetUnsafeNoFsync() // everything is synced once, by the caller
	err = errors.Join(fill(w), w.Close())
	// The next segment was being prepared in the background; the log removes it
	// on Close unless preparing it had failed.
	for _, name := range []string{"0.tmp", "1.tmp"} {
		if rerr := os.Remove(filepath.Join(dir, name)); rerr != nil && !errors.Is(rerr, os.ErrNotExist) {
			err = errors.Join(err, rerr)
		}
	}
	return err
}

// CommitAll marks every entry of the log in dir as committed, as a member does when it becomes
// leader. With --force-new-cluster, etcd drops unmarked entries, even if others have
// acknowledged them. etcd panics in a cluster without voters: so if self, the member, is a
// learner, its promotion is added, and its own removal becomes an empty entry if it was not
// committed yet. dir must be a copy that no other process uses.
func CommitAll(dir string, self types.ID, learner bool) (err error) {
	// etcd's wal package panics on unexpected data.
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("open the log in %s: %v", dir, r)
		}
	}()
	w, state, entries, err := openAll(dir)
	if errors.Is(err, io.ErrUnexpectedEOF) && wal.Repair(zap.NewNop(), dir) { // an incomplete last record
		w, state, entries, err = openAll(dir)
	}
	if err != nil {
		return fmt.Errorf("open the log in %s: %w", dir, err)
	}
	last := state.GetCommit()
	if len(entries) > 0 {
		last = max(last, entries[len(entries)-1].GetIndex())
	}
	added := withoutRemoval(entries, self, state.GetCommit())
	if learner {
		last++
		var data []byte
		if data, err = promotion(self); err == nil {
			added = append(added, &raftpb.Entry{Type: raftpb.EntryConfChange.Enum(), Term: new(state.GetTerm()), Index: new(last), Data: data})
		}
	}
	if err == nil {
		err = w.Save(&raftpb.HardState{Term: new(state.GetTerm()), Vote: new(state.GetVote()), Commit: new(last)}, added)
	}
	return errors.Join(err, w.Close())
}

// withoutRemoval returns the entries that turn an uncommitted removal of self into an empty entry.
// They include all later entries, because writing an entry drops those after its index.
func withoutRemoval(entries []*raftpb.Entry, self types.ID, commit uint64) (end []*raftpb.Entry) {
	for _, e := range entries {
		var cc raftpb.ConfChange
		if e.GetIndex() > commit && e.GetType() == raftpb.EntryConfChange && proto.Unmarshal(e.GetData(), &cc) == nil &&
			cc.GetType() == raftpb.ConfChangeRemoveNode && cc.GetNodeId() == uint64(self) {
			end = append(end, &raftpb.Entry{Type: raftpb.EntryNormal.Enum(), Term: e.Term, Index: e.Index})
		} else if len(end) > 0 {
			end = append(end, e)
		}
	}
	return end
}

// promotion is the change that makes a learner a voter, as etcd writes it.
func promotion(id types.ID) ([]byte, error) {
	ctx, err := json.Marshal(membership.ConfigChangeContext{ID: id, IsPromote: true})
	if err != nil {
		return nil, err
	}
	return proto.Marshal(&raftpb.ConfChange{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: new(uint64(id)), Context: ctx})
}

// openAll opens a log like etcd, and reads everything after its last snapshot.
func openAll(dir string) (*wal.WAL, *raftpb.HardState, []*raftpb.Entry, error) {
	snapshots, err := wal.ValidSnapshotEntries(zap.NewNop(), dir)
	if err != nil {
		return nil, nil, nil, err
	}
	from := &walpb.Snapshot{}
	if n := len(snapshots); n > 0 {
		from = snapshots[n-1]
	}
	w, err := wal.Open(zap.NewNop(), dir, from)
	if err != nil {
		return nil, nil, nil, err
	}
	_, state, entries, err := w.ReadAll()
	if err != nil {
		return nil, nil, nil, errors.Join(err, w.Close())
	}
	return w, state, entries, nil
}
