package seed_test

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcdinit/etcdinit/seed"
)

// stockData is the data of three members as stock etcd bootstraps it.
func stockData(t *testing.T) (seed.Spec, *seed.Plan) {
	t.Helper()
	spec := trio(t.TempDir(), "m1")
	plan := mustApply(t, spec)
	remove(t, filepath.Join(spec.DataDir, "member", "etcdinit-seed.json"))
	return spec, plan
}

// endRestore writes the record with which etcdutl ends the log of three restored members.
func endRestore(w *wal.WAL) error {
	conf := &raftpb.ConfState{Voters: []uint64{1, 2, 3}}
	return w.SaveSnapshot(&walpb.Snapshot{Index: new(uint64(3)), Term: new(uint64(1)), ConfState: conf})
}

func TestJustRestored(t *testing.T) {
	spec, _ := stockData(t)
	if mustInspect(t, spec).JustRestored {
		t.Error("a bootstrap counts as a restore")
	}
	writeSteps(t, spec.DataDir, endRestore)
	if st := mustInspect(t, spec); !st.JustRestored {
		t.Errorf("after the restore: %+v", st)
	}
	writeSteps(t, spec.DataDir, commitTo(3))
	if st := mustInspect(t, spec); !st.JustRestored {
		t.Errorf("after an election without a quorum: %+v", st)
	}
	writeSteps(t, spec.DataDir, entries(4, 4, 1))
	if st := mustInspect(t, spec); st.JustRestored {
		t.Errorf("after a leader's entry: %+v", st)
	}

	ours := trio(t.TempDir(), "m1")
	mustApply(t, ours)
	writeSteps(t, ours.DataDir, endRestore)
	if mustInspect(t, ours).JustRestored {
		t.Error("a restore by etcdinit counts as one by etcd's tools")
	}
}

// endRestore34 is endRestore for etcdctl 3.4, which does not record the voters.
func endRestore34(w *wal.WAL) error {
	return w.SaveSnapshot(&walpb.Snapshot{Index: new(uint64(3)), Term: new(uint64(1)), ConfState: &raftpb.ConfState{}})
}

func TestMembersAfterRestoreByEtcdctl34(t *testing.T) {
	const oldMember = `{"id":171,"name":"old","peerURLs":["http://127.0.0.9:2380"]}`
	addOld := func(tx *bolt.Tx, _ types.ID) error {
		return tx.Bucket([]byte("members")).Put([]byte("ab"), []byte(oldMember))
	}
	onlyOld := func(tx *bolt.Tx, self types.ID) error {
		err := tx.DeleteBucket([]byte("members"))
		_, createErr := tx.CreateBucket([]byte("members"))
		return errors.Join(err, createErr, addOld(tx, self))
	}
	onceRemoved := func(tx *bolt.Tx, self types.ID) error {
		return tx.Bucket([]byte("members_removed")).Put([]byte(self.String()), []byte("removed"))
	}
	for _, tt := range []struct {
		name   string
		log    []logStep
		change func(tx *bolt.Tx, self types.ID) error
		want   seed.Kind
	}{
		{"just restored", []logStep{endRestore34}, onlyOld, seed.Valid},
		{"etcd has run without a quorum", []logStep{endRestore34, commitTo(3)}, onlyOld, seed.Valid},
		{"the log has a second segment", []logStep{endRestore34, cutAfter(commitTo(3))}, onlyOld, seed.Valid},
		{"the new members have published themselves", []logStep{endRestore34, entries(4, 6, 1), commitTo(6)}, addOld, seed.Valid},
		{"the old cluster had removed this ID", []logStep{endRestore34}, onceRemoved, seed.Valid},
		{"the same after a snapshot from the leader", []logStep{endRestore34, snapshotRecord(9), commitTo(9)}, onceRemoved, seed.Valid},
		{"the log lacks entries", []logStep{endRestore34, snapshotRecord(9), commitTo(9)}, onlyOld, seed.Broken},
		{"etcdutl replaces the members", []logStep{endRestore}, onlyOld, seed.Broken},
		{"no restore", nil, onlyOld, seed.Broken},
	} {
		t.Run(tt.name, func(t *testing.T) {
			spec, plan := stockData(t)
			writeSteps(t, spec.DataDir, tt.log...)
			setApplied(t, spec.DataDir, 3, "3.4.0")
			edit(t, spec.DataDir, func(tx *bolt.Tx) error { return tt.change(tx, plan.MemberID) })
			st := mustInspect(t, spec)
			if st.Kind != tt.want {
				t.Fatalf("got %s: %s; want %s", st.Kind, st.Reason, tt.want)
			}
			sameID := func(a, b seed.Member) bool { return a.ID == b.ID }
			if st.Kind == seed.Valid && (st.Self == nil || len(st.Removed) > 0 || !slices.EqualFunc(st.Members, plan.Members, sameID)) {
				t.Errorf("members %+v, removed %v", st.Members, st.Removed)
			}
		})
	}
}
