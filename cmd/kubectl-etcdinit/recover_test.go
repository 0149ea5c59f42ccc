package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/simulation"
)

func TestRecover(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		w.Change(func() {
			w.DryRunLog = simulation.LogLine(object{"level": "warn", "msg": "v2 keys will be lost", "details": []string{"enable-v2 is set"}})
		})
		text := w.succeeds("recover", "yes")
		assert.Contains(t, text, "etcd-0  cluster c1, to entry 100 of term 2  <- the newest\netcd-1  no data\n")
		assert.Regexp(t, `lost +1 of the cluster's 3 voters have their disks: writes that only the other 2 had acknowledged are lost`, text)
		assert.Equal(t, 1, strings.Count(text, "Warning: v2 keys will be lost\n  enable-v2 is set\n"))
		assert.Regexp(t, `(?s)No snapshot of the old cluster is newer.*Saving a snapshot.*is as it was.*start the clients`, text)
		w.wantHealthy("c2", clusterRevision)
	})
}

func TestRecoverDeclined(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		w.fails("recover", "no")
		w.wantOriginalSpec()
		assert.Empty(t, w.EventsLike("new cluster"))
	})
}

func TestDecliningLeavesAnotherRecoveryAlone(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		otherUser := func() { w.killOnEvent("recover --yes", "new cluster") }
		assert.ErrorContains(t, w.runAs(user{answers: []string{"no"}, beforeAnswer: otherUser}, "recover").err, "something else has changed")
		assert.Contains(t, w.succeeds("status"), "A recovery is unfinished")
	})
}

func TestRecoverRefusals(t *testing.T) {
	t.Parallel()
	for want, setUp := range map[string]func(*world){"the cluster has a quorum": keepHealthy, "all volumes are empty": loseAllVolumes} {
		inWorld(t, func(t *testing.T, w *world) {
			setUp(w)
			assert.Contains(t, w.fails("recover --yes"), want)
			w.wantNoChange()
		})
	}
}

func TestRecoverEndsIfQuorumReturns(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": cordonedVolume, "etcd-2": cordonedVolume})
		w.fails("recover --yes")
		w.Change(func() { w.Volumes["etcd-1"].HasNoNode, w.Volumes["etcd-2"].HasNoNode = false, false })
		assert.Contains(t, w.succeeds("recover --yes"), "needs no recovery")
		w.wantHealthy(oldCluster, clusterRevision)
	})
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": cordonedVolume, "etcd-2": cordonedVolume})
		time.AfterFunc(30*time.Second, func() { w.Locked(func() { w.Volumes["etcd-1"].HasNoNode = false }) })
		assert.Contains(t, w.succeeds("recover --yes"), "which is a quorum: nothing is lost")
		w.wantOriginalSpec()
		assert.Empty(t, w.EventsLike("new cluster"))
	})
}

// The survivor was cut off, and the others saved a snapshot before they were lost.
func TestRecoverFindsNewerSnapshot(t *testing.T) {
	t.Parallel()
	const newer = "etcd-1-c1-r119.db"
	partitionedSurvivor := func(w *world) {
		w.loseQuorum()
		w.Change(func() {
			w.AddSnapshot(oldCluster, 119)
			w.AddSnapshot("ff", 5000)
		})
	}
	inWorld(t, func(t *testing.T, w *world) {
		partitionedSurvivor(w)
		text := w.fails("recover --yes")
		assert.Contains(t, text, "kubectl etcdinit restore "+newer)
		assert.NotContains(t, text, "start the clients")
		assert.Empty(t, w.EventsLike("save"))
		assert.Contains(t, w.fails("recover --yes"), "kubectl etcdinit restore "+newer, "a repeated command")
		w.succeeds("restore --yes " + newer)
		w.wantHealthy("c3", 119)
	})
	for _, restartsPods := range []bool{false, true} {
		inWorld(t, func(t *testing.T, w *world) {
			partitionedSurvivor(w)
			killAfterRecovery(w, restartsPods)
			assert.Contains(t, w.fails("recover --yes"), "kubectl etcdinit restore "+newer, "a resumed command")
			assert.Empty(t, w.EventsLike("save"))
			w.wantOriginalSpec()
		})
	}
}

func killAfterRecovery(w *world, restartsPods bool) {
	w.killOnEvent("recover --yes", "new cluster")
	w.Change(func() {})
	if restartsPods {
		restartAll(w)
	}
}

func restartAll(w *world) {
	w.Change(func() {
		for _, p := range w.LivePods() {
			w.DeletePod(p)
		}
	})
}

func TestCancelAfterRecoveredPodsRestarted(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		killAfterRecovery(w, true /* restartsPods */)
		assert.Contains(t, w.fails("cancel"), "too late")
	})
}

// The survivor's disk is wiped after the confirmation, and another cluster starts.
func TestRecoverDoesNotTakeAnotherClusterForItsOwn(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		killAfterRecovery(w, false /* restartsPods */)
		fresh := volume{Cluster: "e0", Revision: 1}
		w.SetVolumes(map[string]volume{"etcd-0": fresh, "etcd-1": fresh, "etcd-2": fresh})
		text := w.fails("recover --yes")
		assert.Contains(t, text, "cluster e0 is running, but no pod shows that it was recovered from cluster c1")
		assert.NotContains(t, text, "start the clients")
		assert.Empty(t, w.EventsLike("save"))
	})
}

func TestRecoverWithoutBackups(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		w.Change(func() { w.CronJobs = nil })
		text := w.succeeds("recover --yes")
		assert.Contains(t, text, "Cannot compare the recovered data with the snapshots")
		assert.Contains(t, text, "The recovered data has revision 100.")
		w.wantHealthy("c2", clusterRevision)
	})
}

// recoveryCommit is what a member has committed to in a recovery of the old cluster.
func recoveryCommit() *volume {
	of := object{"clusterID": oldCluster, "term": 2, "index": clusterRevision}
	return &volume{Revision: clusterRevision, Origin: object{"source": "the newest data", "rebirth": object{"of": of}}}
}

func TestRecoverFinishesCancelledCommit(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": {Commit: recoveryCommit()}, "etcd-2": {}})
		assert.Contains(t, w.succeeds("recover", "yes"), "finish the recovery of cluster c1, to which etcd-1 has committed")
		w.wantHealthy("c2", clusterRevision)
	})
}

// The test follows the warning above the prompt.
func TestRecoverExplainsOutdatedCommit(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": {Commit: recoveryCommit()}})
		_, revision := w.Write()
		w.SetVolumes(map[string]volume{"etcd-2": {}})
		r := w.run("recover", "yes")
		require.True(t, r.wasInterrupted)
		assert.Contains(t, r.text, "answer yes anyway, wait until all pods have restarted, and press Ctrl-C")
		w.succeeds("replace etcd-1", "data-etcd-1")
		assert.Contains(t, w.succeeds("recover"), "Saving a snapshot of the new cluster")
		w.wantHealthy("c2", revision)
	})
}

// A kubelet reports late. A pod that finished the dry run with the others' old pods would never answer their new ones.
func TestDryRunRestartsPodWhoseStatusLags(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		w.killOnEvent("recover --yes", "create etcd-2")
		hideProgress := func() {
			w.Locked(func() {
				w.Pods["etcd-2"].Status.InitContainerStatuses = nil
				w.Volumes["etcd-2"].StartDelay = time.Since(w.Pods["etcd-2"].CreationTimestamp.Time) + 5*time.Second
			})
		}
		r := w.runAs(user{send: w.before("^PATCH .*/statefulsets/", hideProgress)}, "recover --yes")
		require.NoError(t, r.err)
		assert.Contains(t, r.text, "for a dry run.\nRestarting etcd-0.\nRestarting etcd-1.\nRestarting etcd-2.\n")
		w.wantHealthy("c2", clusterRevision)
	})
}
