package main

import (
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
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		w.moveDisks(6*time.Minute, "etcd-0")
		require.NoError(t, w.runAs(user{patience: 15 * time.Minute}, "recover --yes").err)
		w.wantHealthy("c2", clusterRevision)
	})
}

func TestRecoverGivesUpOnDiskThatNeverMounts(t *testing.T) {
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
