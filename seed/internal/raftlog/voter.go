package raftlog

import (
	"fmt"

	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// Voters returns every member that a snapshot record lists as a voter, or that an entry makes one.
// Removals are ignored, and an ID may be repeated.
func Voters(dir string, names []string) ([]uint64, error) {
	var found []uint64
	err := eachRecord(dir, names, func(rec *walpb.Record) error {
		switch rec.GetType() {
		case wal.SnapshotType:
			var s walpb.Snapshot
			if err := proto.Unmarshal(rec.GetData(), &s); err != nil {
				return fmt.Errorf("snapshot: %w", err)
			}
			found = append(found, s.GetConfState().GetVoters()...)
		case wal.EntryType:
			var e raftpb.Entry
			if err := proto.Unmarshal(rec.GetData(), &e); err != nil {
				return fmt.Errorf("entry: %w", err)
			}
			var change raftpb.ConfChange
			if e.GetType() == raftpb.EntryConfChange && proto.Unmarshal(e.GetData(),
				&change) == nil && change.GetType() == raftpb.ConfChangeAddNode {
				found = append(found, change.GetNodeId())
			}
		}
		return nil
	})
	return found, err
}
