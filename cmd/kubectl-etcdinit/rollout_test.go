package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
)

// inEachRollout runs a test with the rollout order of Kubernetes 1.34, and with that of 1.37.
func inEachRollout(t *testing.T, members int32, test func(*testing.T, *world)) {
	t.Helper()
	for version, isOld := range map[string]bool{"1.34": true, "1.37": false} {
		t.Run(version, func(t *testing.T) {
			inWorldOf(t, members, func(t *testing.T, w *world) {
				w.Locked(func() { w.HasOldRollout = isOld })
				test(t, w)
			})
		})
	}
}

// delayReadiness gives the pods the delay that the chart sets for etcd 3.4 and for older images.
func (w *world) delayReadiness() {
	w.Change(func() {
		w.Set.Spec.Template.Spec.Containers[0].ReadinessProbe = &core.Probe{InitialDelaySeconds: 30}
		w.original = *w.Set.Spec.DeepCopy()
	})
	w.wantNoOutage()
}

// useMinReadySeconds makes the StatefulSet pause as a user's own may: with minReadySeconds, and without the preStop hook.
func (w *world) useMinReadySeconds() {
	w.Change(func() {
		w.Set.Spec.MinReadySeconds = 10
		w.Set.Spec.Template.Spec.Containers[0].Lifecycle = nil
		w.original = *w.Set.Spec.DeepCopy()
	})
	w.wantNoOutage()
	w.Change(func() {})
}

// wantNoOutage checks that the cluster serves throughout the rollout that has just begun.
func (w *world) wantNoOutage() {
	w.t.Helper()
	w.Locked(func() { w.HasLostQuorum = w.ServingCluster() == "" })
	time.Sleep(4 * time.Minute)
	w.Locked(func() { assert.False(w.t, w.HasLostQuorum, "%q", w.Events) })
}

// regainQuorumBeside leaves a dry run in a cluster that serves again, and in which one pod is empty.
func regainQuorumBeside(w *world, empty string) {
	w.SetVolumes(map[string]volume{empty: {}, "etcd-1": cordonedVolume})
	w.fails("recover --yes")
	w.Change(func() { w.Volumes["etcd-1"].HasNoNode = false })
	require.Contains(w.t, w.succeeds("status"), "etcd-1  ready")
}

func TestRecoverKeepsItsTaskWhileMemberIsEmpty(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	inEachRollout(t, 3, func(t *testing.T, w *world) {
		w.delayReadiness()
		w.SetVolumes(map[string]volume{"etcd-0": {}, "etcd-1": cordonedVolume})
		time.AfterFunc(time.Minute, func() { w.Locked(func() { w.Volumes["etcd-1"].HasNoNode = false }) })
		for range 2 {
			assert.Regexp(t, `(?s)the quorum is back, but etcd-0 has no data.*hint: run kubectl etcdinit replace etcd-0`, w.fails("recover --yes"))
			w.wantNoOutage()
		}
		w.succeeds("replace etcd-0 --yes")
		assert.Contains(t, w.succeeds("recover"), "Its pods now restart one at a time")
		w.wantNoOutage()
		w.wantHealthy(oldCluster, clusterRevision)
	})
}

// Neither order gets past the last pod. But Kubernetes 1.37 restarts pods that are not available yet.
func TestRecoverEndsBesideEmptyLastPod(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	inEachRollout(t, 3, func(t *testing.T, w *world) {
		w.Locked(func() { w.Set.Spec.MinReadySeconds, w.original.MinReadySeconds = 90, 90 })
		regainQuorumBeside(w, "etcd-2")
		w.Locked(func() { w.HasLostQuorum = false })
		assert.Contains(t, w.succeeds("recover"), "etcd-2 has no data. Unless it joins by itself, run kubectl etcdinit replace etcd-2")
		w.Locked(func() { assert.False(t, w.HasLostQuorum) })
		w.wantNoOutage()
	})
}

func TestCancelAsksBeforeRolloutStopsCluster(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Locked(func() { w.HasOldRollout = true })
		regainQuorumBeside(w, "etcd-0")
		assert.Regexp(t, `(?s)the rollout can stop the cluster.*first run kubectl etcdinit replace etcd-0.*Type yes`, w.fails("cancel", "no"))
		w.wantNoChange()
		w.Locked(func() { w.HasLostQuorum = false })
		w.succeeds("cancel", "yes")
		w.Locked(func() { assert.True(t, w.HasLostQuorum, "the question was needed") })
	})
}

func TestRolloutWithSpareMemberNeedsNoQuestion(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	inEachRollout(t, 5, func(_ *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-0": {}, "etcd-1": cordonedVolume, "etcd-2": cordonedVolume})
		w.fails("recover --yes")
		w.Change(func() { w.Volumes["etcd-1"].HasNoNode, w.Volumes["etcd-2"].HasNoNode = false, false })
		w.succeeds("cancel")
		w.wantNoOutage()
	})
}

func TestRolloutOfSingleMemberIsAnnounced(t *testing.T) {
	t.Parallel()
	inWorldOf(t, 1, func(t *testing.T, w *world) {
		assert.Regexp(t, `(?s)the cluster stops serving once more.*The StatefulSet is as it was`, w.succeeds(restoreOldSnapshot))
	})
}

// In each test, the cluster serves, but no pod is ready yet.
func TestCommandsDuringTheReadinessDelay(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	restartAndServe := func(w *world) {
		w.Locked(func() {
			for _, p := range w.LivePods() {
				w.DeletePod(p)
			}
		})
		time.Sleep(15 * time.Second)
		w.Locked(func() {
			require.Equal(w.t, oldCluster, w.ServingCluster())
			w.Events, w.HasLostQuorum = nil, false
		})
	}
	inWorld(t, func(t *testing.T, w *world) {
		w.delayReadiness()
		restartAndServe(w)
		assert.Contains(t, w.fails("recover --yes"), "the cluster has a quorum")
		w.wantNoChange()
	})
	inWorld(t, func(t *testing.T, w *world) {
		w.delayReadiness()
		restartAndServe(w)
		w.succeeds(restoreOldSnapshot)
		assert.Equal(t, []string{"save c1", "save c2"}, w.EventsLike("save"))
	})
	inEachRollout(t, 3, func(t *testing.T, w *world) {
		w.delayReadiness()
		w.SetVolumes(map[string]volume{"etcd-1": cordonedVolume, "etcd-2": cordonedVolume})
		w.fails("recover --yes")
		w.Locked(func() { w.Volumes["etcd-1"].HasNoNode, w.Volumes["etcd-2"].HasNoNode = false, false })
		restartAndServe(w)
		w.succeeds("cancel")
		w.Locked(func() { assert.False(t, w.HasLostQuorum) })
		w.wantNoOutage()
	})
}

// A node returns just before the answer, so the cluster serves, but that node's pod is not ready yet.
func TestQuorumReturnsDuringQuestion(t *testing.T) {
	t.Parallel()
	for answer, other := range map[string]volume{"no": {}, "yes": {Commit: recoveryCommit()}} {
		inWorld(t, func(t *testing.T, w *world) {
			w.delayReadiness()
			w.SetVolumes(map[string]volume{"etcd-1": other})
			w.loseNodes("etcd-2")
			comeBack := func() {
				time.Sleep(5 * time.Minute)
				w.Locked(func() { w.Volumes["etcd-2"].IsNodeDown = false })
				time.Sleep(15 * time.Second)
				w.Locked(func() { w.Events, w.HasLostQuorum = nil, false })
			}
			w.runAs(user{answers: []string{answer}, beforeAnswer: comeBack}, "recover")
			w.wantNoChange()
			w.Locked(func() { assert.False(t, w.HasLostQuorum, answer) })
		})
	}
}

func TestCancelAsksTheMembersAfterTheReadinessDelay(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.delayReadiness()
		w.killOnEvent(restoreOldSnapshot, "create etcd-2")
		w.loseNodes("etcd-2")
		w.killOnEvent("cancel", "template: ")
		w.Locked(func() { w.DNSCacheExpiry = time.Now().Add(70 * time.Second) })
		assert.Contains(t, w.succeeds("cancel"), dataRemains)
	})
}

// These members are an older chart's with S3: they have the delay, and start no empty cluster beside snapshots.
func TestProceduresWithTheReadinessDelay(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	inEachRollout(t, 3, func(t *testing.T, w *world) {
		w.delayReadiness()
		w.Locked(func() { w.ListsSnapshots = true })
		w.SetVolumes(map[string]volume{"etcd-0": {}, "etcd-1": {}, "etcd-2": {}})
		assert.Contains(t, w.succeeds("status"), "If no volume is intact:\n  kubectl etcdinit restore")
		assert.Contains(t, w.fails("recover --yes"), "all volumes are empty")
		w.killOnEvent(restoreOldSnapshot, "template: restore")
		w.Locked(func() { w.MembersCannotReadBackups = true })
		assert.Contains(t, w.fails("cancel --yes"), "no volume is known to have the old data")
		w.Change(func() { w.MembersCannotReadBackups = false })

		w.succeeds(restoreOldSnapshot)
		w.wantNoOutage()
		w.loseQuorum()
		w.succeeds("recover --yes")
		w.wantNoOutage()
		w.succeeds("replace etcd-1 --yes")
		w.wantHealthy("c3", snapshotRevision)
	})
}

// pauseRollout starts a rollout, and returns in the pause that follows the restart of the last pod.
func (w *world) pauseRollout() {
	w.Locked(func() {
		w.Set.Spec.Template.Annotations = map[string]string{"restartedAt": "now"}
		w.original = *w.Set.Spec.DeepCopy()
	})
	time.Sleep(7 * time.Second)
	require.Equal(w.t, []string{"delete etcd-2", "etcd runs in etcd-2"}, w.EventsLike("delete", "etcd runs"))
}

func TestReplaceRefusesInThePauseOfRollout(t *testing.T) {
	t.Parallel()
	const refusal = "a rollout has yet to restart etcd-1. Nothing was changed\n\nhint: wait for it with kubectl rollout status"
	inEachRollout(t, 3, func(t *testing.T, w *world) {
		w.useMinReadySeconds()
		w.pauseRollout()
		assert.Contains(t, w.fails("replace etcd-0 --yes"), refusal)
		w.wantNoOutage()
		w.succeeds("replace etcd-0 --yes")
	})
	inEachRollout(t, 3, func(t *testing.T, w *world) {
		w.useMinReadySeconds()
		assert.ErrorContains(t, w.runAs(user{answers: []string{"yes"}, beforeAnswer: w.pauseRollout}, "replace etcd-0").err, refusal)
		assert.Empty(t, w.EventsLike("delete PVC"))
	})
}

func TestReplaceRepairsPodThatBlocksRollout(t *testing.T) {
	t.Parallel()
	inEachRollout(t, 3, func(_ *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-2": damagedVolume})
		w.Change(func() { w.Set.Spec.Template.Annotations = map[string]string{"restartedAt": "now"} })
		w.succeeds("replace etcd-2 --yes")
		w.wantNoOutage()
	})
}

func TestStatusInThePauseOfRollout(t *testing.T) {
	t.Parallel()
	const rollsOut, isRecent = "A rollout has yet to restart", "Wait for 10 seconds (minReadySeconds)"
	inWorld(t, func(t *testing.T, w *world) {
		w.useMinReadySeconds()
		w.pauseRollout()
		assert.Contains(t, w.succeeds("status"), rollsOut+" etcd-0, etcd-1. To wait for it:\n  kubectl rollout status statefulset/etcd -n db")
		w.wantNoOutage()
		w.restartAll()
		assert.Contains(t, w.succeeds("status"), isRecent)
		time.Sleep(time.Minute)
		text := w.succeeds("status")
		assert.NotContains(t, text, rollsOut)
		assert.NotContains(t, text, isRecent)
	})
}

func TestSleepingPodIsNotReady(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Locked(func() { w.DeletePod(w.Pods["etcd-2"]) })
		time.Sleep(5 * time.Second)
		w.Locked(func() { require.EqualValues(t, 3, w.Set.Status.AvailableReplicas) })

		text := w.succeeds("status")
		assert.Contains(t, text, "etcd-2  the pod is terminating\n")
		assert.Contains(t, text, "etcd-2 is restarting. Check again in a minute")
		w.Change(func() {})

		deleteOther := func() { w.Locked(func() { w.DeletePod(w.Pods["etcd-2"]) }) }
		err := w.runAs(user{answers: []string{"yes"}, beforeAnswer: deleteOther}, "replace etcd-0").err
		assert.ErrorContains(t, err, "etcd-2 is restarting")
		assert.Empty(t, w.EventsLike("delete PVC"))
	})
}

// Kubernetes 1.37 would restart etcd-1 at once, because it is not available yet.
func TestCancelDoesNotCountSleepingPodAsAvailable(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		const minReady = 5 * time.Minute
		w.SetVolumes(map[string]volume{"etcd-1": cordonedVolume, "etcd-2": cordonedVolume})
		w.fails("recover --yes")
		w.Change(func() { w.Volumes["etcd-2"].HasNoNode, w.Set.Spec.MinReadySeconds = false, int32(minReady.Seconds()) })
		time.Sleep(minReady)
		w.Change(func() { w.Volumes["etcd-1"].HasNoNode = false })

		time.AfterFunc(time.Minute, func() { w.Locked(func() { w.DeletePod(w.Pods["etcd-2"]) }) })
		assert.Contains(t, w.runAs(user{patience: 2 * time.Minute}, "cancel").text, "waiting for minReadySeconds")
		assert.Empty(t, w.EventsLike("template"))
	})
}
