package seed_test

import (
	"path/filepath"
	"testing"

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

func TestRestoredByEtcd(t *testing.T) {
	spec, _ := stockData(t)
	if mustInspect(t, spec).RestoredByEtcd {
		t.Error("a bootstrap counts as a restore")
	}
	writeSteps(t, spec.DataDir, endRestore)
	if st := mustInspect(t, spec); !st.RestoredByEtcd || !st.Pristine {
		t.Errorf("after the restore: %+v", st)
	}
	writeSteps(t, spec.DataDir, cutAfter(commitTo(3)))
	if st := mustInspect(t, spec); !st.RestoredByEtcd || st.Pristine || st.Segments != 2 {
		t.Errorf("after etcd has run: %+v", st)
	}

	ours := trio(t.TempDir(), "m1")
	mustApply(t, ours)
	writeSteps(t, ours.DataDir, endRestore)
	if mustInspect(t, ours).RestoredByEtcd {
		t.Error("a restore by etcdinit counts as one by etcd's tools")
	}
}
