package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The pods of these tests have no readiness delay.

// restartAll restarts all pods, and returns as soon as the cluster serves again.
func (w *world) restartAll() {
	w.Locked(func() {
		for _, p := range w.LivePods() {
			w.DeletePod(p)
		}
	})
	for isServing := false; !isServing; {
		time.Sleep(time.Second)
		w.Locked(func() { isServing = w.ServingCluster() != "" })
	}
	w.Locked(func() { w.Events, w.HasLostQuorum = nil, false })
}

// reboot restarts an old pod's containers, after which etcdinit waits for 35 seconds.
func (w *world) reboot(pod, wait string) {
	time.Sleep(5 * time.Minute)
	w.Locked(func() {
		w.Volumes[pod].RestartWait = wait
		w.Reboot(pod)
	})
	time.Sleep(5 * time.Second)
}

func TestPodThatWaitsAtItsRestartIsNotBroken(t *testing.T) {
	t.Parallel()
	for _, wait := range []string{"a connection to etcd-0", "this pod's DNS record", "the pods' DNS records"} {
		inWorld(t, func(t *testing.T, w *world) {
			w.reboot("etcd-1", wait)
			text := w.succeeds("status")
			assert.Contains(t, text, "waiting: "+wait)
			assert.Contains(t, text, "etcd-1 is restarting. Check again in a minute")
			assert.NotRegexp(t, `etcdinit (replace|recover)`, text)

			text = w.fails("replace etcd-0 --yes")
			assert.Contains(t, text, "etcd-1 is restarting, so wait")
			assert.NotContains(t, text, "etcdinit recover")
			w.wantNoChange()
		})
	}
}

func TestCancelWaitsForPodThatAwaitsConnection(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	inEachRollout(t, 3, func(t *testing.T, w *world) {
		leaveDryRun(w)
		w.reboot("etcd-0", "a connection to etcd-1")
		assert.NotContains(t, w.succeeds("cancel"), "etcdinit replace")
		w.wantNoOutage()
	})
}

func TestUnneededRecoveryWaitsForPodThatAwaitsItsRecord(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": cordonedVolume, "etcd-2": cordonedVolume})
		w.fails("recover --yes")
		w.Change(func() { w.Volumes["etcd-1"].HasNoNode, w.Volumes["etcd-2"].HasNoNode = false, false })
		w.reboot("etcd-0", "this pod's DNS record")
		assert.Contains(t, w.succeeds("recover --yes"), "waiting for etcd-0: etcdinit: waiting: this pod's DNS record")
	})
}

// The pods that cancel restarts may wait in etcdinit before a DNS cache delays the members' answer.
func TestCancelAsksTheMembersAfterThePodsOwnWaits(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.killOnEvent(restoreOldSnapshot, "create etcd-2")
		w.loseNodes("etcd-2")
		w.killOnEvent("cancel", "template: ")
		w.Locked(func() { w.DNSCacheExpiry = time.Now().Add(80 * time.Second) })
		assert.Contains(t, w.succeeds("cancel"), dataRemains)
	})
}

func TestRecoverBeforeTheFirstProbe(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Locked(func() { w.ProbeLag = 10 * time.Second })
		w.restartAll()
		assert.Contains(t, w.fails("recover --yes"), "the cluster has a quorum")
		w.wantNoChange()
	})
}

func TestLastRolloutOutlastsTheDNSCache(t *testing.T) {
	t.Parallel()
	withCache := func(w *world) {
		w.Locked(func() { w.CachesAddresses = true })
	}
	inEachRollout(t, 3, func(t *testing.T, w *world) {
		withCache(w)
		w.OnEvent("save c2", func() { w.HasLostQuorum = false })
		w.loseQuorum()
		w.succeeds("recover --yes")
		w.wantHealthy("c2", clusterRevision)
		w.Locked(func() { assert.False(t, w.HasLostQuorum) })
	})
	inEachRollout(t, 3, func(t *testing.T, w *world) {
		withCache(w)
		w.SetVolumes(map[string]volume{"etcd-1": cordonedVolume, "etcd-2": cordonedVolume})
		w.fails("recover --yes")
		w.Locked(func() { w.Volumes["etcd-1"].HasNoNode, w.Volumes["etcd-2"].HasNoNode = false, false })
		w.restartAll()
		w.succeeds("cancel")
		w.wantHealthy(oldCluster, clusterRevision)
		w.Locked(func() { assert.False(t, w.HasLostQuorum) })
	})
}

func TestRestoreAsksTheMembersAgainAfterRestart(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		const running = "c7" // Without an answer, restore would take the ID of the newest snapshot's cluster.
		w.Locked(func() { w.SeedAll(volume{Cluster: running, Revision: clusterRevision}) })
		w.restartAll()
		w.Locked(func() { w.DNSCacheExpiry = time.Now().Add(25 * time.Second) })
		require.Contains(t, w.succeeds(restoreOldSnapshot), "stop cluster "+running)
	})
}
