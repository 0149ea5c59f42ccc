package raftlog

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// ErrUnknownSnapshot means that the log has no valid record of a snapshot, so etcd would not load its
// file (wal.ValidSnapshotEntries).
var ErrUnknownSnapshot = errors.New("the log does not record the snapshot")

var errMissingEntries = errors.New("the log lacks entries after the snapshot")

// Applied is what a database has applied of the log.
type Applied struct {
	// Index is the consistent index. After a crash, it may be ahead of the log's commit index.
	Index uint64
	// IDs are the present and the removed members. etcd has refused any other addition, or not stored it yet.
	IDs []types.ID
}

// ReplayFrom applies the committed entries after a snapshot to that snapshot's members. The zero Snapshot
// is the log's beginning. Unlike Replay, it is fast enough for each start, because it skips the older
// segments and decodes only changes of members.
func ReplayFrom(dir string, names []string, from Snapshot, members []*membership.Member, applied Applied) ([]*membership.Member, error) {
	for len(names) > 1 && lastBefore(names[1]) < from.Index { // as in etcd's selectWALFiles
		names = names[1:]
	}
	later := laterEntries{after: from.Index, last: from.Index, ids: applied.IDs}
	var newest newestRecords
	for _, name := range names {
		if _, err := scanEntries(filepath.Join(dir, name), newest.add, later.add); err != nil {
			return nil, err
		}
	}
	commit := newest.state.fields()[stateCommit]
	recorded := from.Index == 0 || slices.Contains(newest.snapshots, from)
	switch {
	case !recorded, from.Index > commit:
		return nil, ErrUnknownSnapshot
	case later.hasGap, later.last < applied.Index:
		return nil, errMissingEntries
	}
	l := &Log{Members: members, Commit: max(applied.Index, commit)}
	later.replay.apply(l)
	return l.Members, nil
}

// laterEntries collects the changes of some members after an index.
type laterEntries struct {
	after uint64
	ids   []types.ID

	replay replay
	last   uint64
	hasGap bool
}

// add takes an encoded entry.
func (l *laterEntries) add(data []byte) {
	var fields numbers
	payload := fields.read(data)
	index := fields[entryIndex]
	if index > l.last+1 {
		l.hasGap = true
	}
	l.last = max(index, l.after)
	l.replay.dropFrom(index)
	if index <= l.after {
		return
	}
	isConfChange := fields[entryType] == uint64(raftpb.EntryConfChange)
	if !isConfChange && !mayPublish(payload) {
		return
	}
	var entry raftpb.Entry
	if proto.Unmarshal(data, &entry) != nil {
		return
	}
	if !isConfChange || l.changesKnownMember(&entry) {
		l.replay.add(&entry)
	}
}

func (l *laterEntries) changesKnownMember(entry *raftpb.Entry) bool {
	var change raftpb.ConfChange
	return proto.Unmarshal(entry.GetData(), &change) == nil && slices.Contains(l.ids, types.ID(change.GetNodeId()))
}

// mayPublish is true for the requests of etcd's publish and publishV3, and for few others.
func mayPublish(payload []byte) bool {
	const (
		attrSetTag = "\xaa\x51" // InternalRaftRequest.ClusterMemberAttrSet, which is field 1301
		headSize   = 64         // Only the request's ID and its method come earlier.
	)
	head := payload[:min(len(payload), headSize)]
	return bytes.Contains(head, []byte("/0/members/")) || bytes.Contains(head, []byte(attrSetTag))
}
