package main

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// stuckRestore leaves a restore that waits for etcd-1. etcd-0 has data and starts slowly, and etcd-2 is empty.
func stuckRestore(w *world) {
	slowStart := volume{Cluster: oldCluster, Revision: clusterRevision, StartDelay: 20 * time.Second}
	w.SetVolumes(map[string]volume{"etcd-0": slowStart, "etcd-1": cordonedVolume, "etcd-2": {}})
	w.killOnEvent(restoreOldSnapshot, "create etcd-2")
	w.Change(func() {})
}

func wantSurvivorFirst(t *testing.T, w *world) {
	t.Helper()
	time.Sleep(time.Minute)
	events := w.EventsLike("etcd runs in etcd-0", "create etcd-1", "create etcd-2")
	require.Len(t, events, 3)
	assert.Equal(t, "etcd runs in etcd-0", events[0])
	w.wantOriginalSpec()
	w.Locked(func() {
		assert.False(t, slices.ContainsFunc(w.PodNames(), func(name string) bool { return podstate.NeedsCancel(w.Pods[name].Pod) }))
	})
}

func TestCancelStartsDataFirst(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		stuckRestore(w)
		assert.Contains(t, w.succeeds("cancel"), "Do not run kubectl rollout undo")
		wantSurvivorFirst(t, w)
	})
}

func TestRepeatCancelAfterKill(t *testing.T) {
	t.Parallel()
	killAtEachWrite(t, stuckRestore, "cancel", func(t *testing.T, w *world) {
		w.cancels("cancel")
		wantSurvivorFirst(t, w)
	})
}

func TestOtherCommandsReleaseHeldPods(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		stuckRestore(w)
		w.killOnEvent("cancel", "template: ")
		w.Change(func() { w.Volumes["etcd-1"].HasNoNode = false })
		assert.Contains(t, w.succeeds("status"), "kubectl etcdinit cancel")
		w.succeeds(restoreOldSnapshot)
		w.wantHealthy("c2", snapshotRevision)
	})
}

func TestFinishReleasesHeldPods(t *testing.T) {
	t.Parallel()
	inWorld(t, func(_ *testing.T, w *world) {
		w.killOnEvent(restoreOldSnapshot, "new cluster")
		w.Change(func() { w.Pods["etcd-1"].Finalizers = []string{podstate.HoldFinalizer} })
		w.succeeds(restoreOldSnapshot)
		w.wantHealthy("c2", snapshotRevision)
	})
}

func TestCancelAsksIfNoVolumeHasData(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-0": {HasNoNode: true}, "etcd-1": {}, "etcd-2": {}})
		w.killOnEvent(restoreOldSnapshot, "create etcd-2")
		w.Change(func() {})
		assert.Contains(t, w.fails("cancel", "no"), "an empty cluster can start")
		assert.ErrorContains(t, w.runAs(user{noTerminal: true, answers: []string{"yes"}}, "cancel").err, "not a terminal")
		w.Locked(func() { w.Set.Spec.Replicas, w.original.Replicas = new(int32(0)), new(int32(0)) })
		assert.Contains(t, w.fails("cancel", "no"), "an empty cluster can start", "without replicas")
		w.wantNoChange()
		w.cancels("cancel", "yes")
		w.wantOriginalSpec()
	})
}

func TestCancelWithoutProcedure(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		assert.Contains(t, w.succeeds("cancel"), "There is no unfinished restore or recovery")
		w.wantNoChange()
	})
}

func TestCancelAfterRestoreFails(t *testing.T) {
	t.Parallel()
	for _, members := range []int32{1, 3} {
		inWorldOf(t, members, func(t *testing.T, w *world) {
			w.succeeds(restoreOldSnapshot)
			assert.Contains(t, w.fails("cancel"), dataUnknown)
			w.wantHealthy("c2", snapshotRevision)
			assert.Contains(t, w.fails("cancel"), dataUnknown, "after the rollout")
		})
	}
}

func TestRepeatedCancelStillFails(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		stuckRestore(w)
		w.OnEvent("template: ", func() { w.SeedAll(volume{Cluster: w.NewClusterID(), Revision: snapshotRevision}) })
		w.fails("cancel")
		assert.Contains(t, w.fails("cancel"), dataUnknown)
	})
}

func TestCancelAfterDryRun(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		w.killOnEvent("recover --yes", "template: recover")
		w.succeeds("cancel")
		w.succeeds("cancel")
		withoutHistory := w.refusing("/controllerrevisions", http.StatusInternalServerError, "connection refused")
		assert.ErrorContains(t, w.runAs(user{send: withoutHistory}, "cancel").err, "cannot read the StatefulSet's history")
	})
}
