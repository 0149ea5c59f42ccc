package raftlog

import (
	"fmt"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// HasVoter reports whether a snapshot record lists the member as a voter, or an entry makes it one.
func HasVoter(dir string, names []string, member types.ID) (bool, error) {
	var found bool
	err := eachRecord(dir, names, func(rec *walpb.Record) error {
		switch rec.GetType() {
		case wal.SnapshotType:
			var s walpb.Snapshot
			if err := proto.Unmarshal(rec.GetData(), &s); err != nil {
				return fmt.Errorf("snapshot: %w", err)
			}
			found = found || slices.Contains(s.GetConfState().GetVoters(), uint64(member))
		case wal.EntryType:
			var e raftpb.Entry
			if err := proto.Unmarshal(rec.GetData(), &e); err != nil {
				return fmt.Errorf("entry: %w", err)
			}
			var change raftpb.ConfChange
			if e.GetType() == raftpb.EntryConfChange && proto.Unmarshal(e.GetData(), &change) == nil {
				found = found || change.GetType() == raftpb.ConfChangeAddNode && change.GetNodeId() == uint64(member)
			}
		}
		return nil
	})
	return found, err
}
