package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// moveDisks forces the deletion of pods whose network disks reach their new nodes only after a delay.
func (w *world) moveDisks(delay time.Duration, pods ...string) {
	w.Change(func() {
		for _, pod := range pods {
			w.Volumes[pod].AttachesAt = time.Now().Add(delay)
			delete(w.Pods, pod)
		}
	})
}

func TestRecoverWaitsForNetworkDisks(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	for _, delay := range []time.Duration{time.Minute, 4*time.Minute + 30*time.Second, 6*time.Minute + 30*time.Second} {
		inEachRollout(t, 3, func(t *testing.T, w *world) {
			w.delayReadiness()
			w.moveDisks(delay, "etcd-1", "etcd-2")
			assert.Contains(t, w.succeeds("status"), "Check again in a minute")
			r := w.runAs(user{patience: 15 * time.Minute}, "recover")
			require.NoError(t, r.err)
			assert.Regexp(t, `six minutes.*node.kubernetes.io/out-of-service=nodeshutdown:NoExecute`, r.text)
			assert.NotContains(t, r.text, "etcdinit replace")
			assert.Empty(t, w.EventsLike("delete PVC", "new cluster"))
			w.wantNoOutage()
			w.wantHealthy(oldCluster, clusterRevision)
		})
	}
}

func TestRecoverFromDiskThatIsStillMoving(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		w.moveDisks(6*time.Minute, "etcd-0")
		require.NoError(t, w.runAs(user{patience: 15 * time.Minute}, "recover --yes").err)
		w.wantHealthy("c2", clusterRevision)
	})
}

func TestRecoverGivesUpOnDiskThatNeverMounts(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-2": {}})
		w.moveDisks(24*time.Hour, "etcd-1")
		began := time.Now()
		r := w.runAs(user{patience: 15 * time.Minute}, "recover")
		require.ErrorContains(t, r.err, "if the volume of etcd-1 is damaged or lost")
		assert.Greater(t, time.Since(began), 7*time.Minute, "by the simulated clock")
		assert.Contains(t, w.succeeds("status"), "out-of-service")
	})
}

func TestRestoreWaitsForTheDiskOfTheBackups(t *testing.T) {
	t.Parallel()
	inWorld(t, func(_ *testing.T, w *world) {
		w.Locked(func() { w.BackupsAttachAt = time.Now().Add(6 * time.Minute) })
		w.succeeds(restoreOldSnapshot)
	})
}

// loseDisks is moveDisks for disks that no node can attach once they have left the dead ones.
func (w *world) loseDisks(delay time.Duration, pods ...string) {
	w.Locked(func() {
		for _, pod := range pods {
			w.Volumes[pod].StartError = `AttachVolume.Attach failed for volume "pv-` + pod + `" : the disk does not exist`
		}
	})
	w.moveDisks(delay, pods...)
}

func TestDiskIsNotCalledLostWhileAttachedToDeadNode(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseDisks(time.Minute, "etcd-1", "etcd-2")
		r := w.runAs(user{patience: 3 * time.Minute}, "recover")
		whileAttached, afterwards, hasReason := strings.Cut(r.text, "the disk does not exist")
		require.True(t, hasReason)
		assert.Contains(t, whileAttached, "out-of-service")
		assert.NotContains(t, whileAttached, "etcdinit replace")
		assert.NotContains(t, afterwards, "out-of-service")
		assert.Contains(t, afterwards, "If its volume is lost, press Ctrl-C, run kubectl etcdinit replace etcd-1")
	})
}

// The attachment fails either before replace would add its container to the pod, or while that container waits.
func TestReplaceWaitsForNoContainerBesideLostDisk(t *testing.T) {
	t.Parallel()
	for detachDelay, containers := range map[time.Duration]int{0: 0, 45 * time.Second: 1} {
		inWorld(t, func(t *testing.T, w *world) {
			w.loseDisks(detachDelay, "etcd-2")
			began := time.Now()
			assert.Regexp(t, `could not be read.*the disk does not exist`, w.fails("replace etcd-2", "no"))
			assert.Less(t, time.Since(began), 30*time.Second, "by the simulated clock")
			w.Locked(func() { assert.Len(t, w.Pods["etcd-2"].Spec.EphemeralContainers, containers) })
		})
	}
}

// The user obeys each hint as soon as it appears.
func TestTwoLostNetworkDisks(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseDisks(0, "etcd-1", "etcd-2")
		began := time.Now()
		const hint = "press Ctrl-C, run kubectl etcdinit replace etcd-1"
		require.Contains(t, w.runAs(user{interruptsAt: hint}, "recover").text, hint)

		text := w.succeeds("replace etcd-1", "data-etcd-1")
		assert.Regexp(t, `(?s)the disk does not exist.*`+claimPrompt, text)
		assert.Contains(t, text, "If the volume of etcd-2 is lost too, run kubectl etcdinit replace etcd-2")
		assert.Contains(t, w.succeeds("replace etcd-2", "data-etcd-2"), "To continue, run kubectl etcdinit recover")
		assert.Less(t, time.Since(began), 45*time.Second, "by the simulated clock")

		w.succeeds("recover --yes")
		w.wantHealthy("c2", clusterRevision)
	})
}

func TestStatusOfPodWithoutSandbox(t *testing.T) {
	t.Parallel()
	const missingSecret = `MountVolume.SetUp failed for volume "tls" : secret "etcd-tls" not found`
	for name, test := range map[string]struct {
		setUp                        func(*world)
		reason                       string
		advisesTaint, advisesReplace bool
	}{
		"a disk on a dead node": {setUp: func(w *world) { w.moveDisks(time.Hour, "etcd-1") }, reason: "Multi-Attach error", advisesTaint: true},
		"a lost disk":           {setUp: func(w *world) { w.loseDisks(0, "etcd-1") }, reason: "the disk does not exist", advisesReplace: true},
		"a missing Secret": {reason: missingSecret, setUp: func(w *world) {
			w.SetVolumes(map[string]volume{"etcd-1": {Cluster: oldCluster, StartError: missingSecret}})
		}},
		"no access to events": {reason: "To see why", advisesTaint: true, setUp: func(w *world) {
			w.Locked(func() { w.Denied = []string{"list events"} })
			w.loseDisks(0, "etcd-1")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				test.setUp(w)
				text := w.succeeds("status")
				beforeTaint, _, advisesTaint := strings.Cut(text, "out-of-service")
				assert.Contains(t, beforeTaint, test.reason)
				assert.Contains(t, beforeTaint, "kubectl describe pod etcd-1")
				assert.Equal(t, test.advisesTaint, advisesTaint)
				assert.Equal(t, test.advisesReplace, strings.Contains(text, "etcdinit replace etcd-1"))
			})
		})
	}
}
