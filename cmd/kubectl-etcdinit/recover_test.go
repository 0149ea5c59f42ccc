package main

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRecover(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		w.change(func() {
			w.dryRunLog = logLine(object{"level": "warn", "msg": "v2 keys will be lost", "details": []string{"enable-v2 is set"}})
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
		assert.Empty(t, w.eventsLike("new cluster"))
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
		w.setVolumes(map[string]volume{"etcd-1": cordonedVolume, "etcd-2": cordonedVolume})
		w.fails("recover --yes")
		w.change(func() { w.volumes["etcd-1"].hasNoNode, w.volumes["etcd-2"].hasNoNode = false, false })
		assert.Contains(t, w.succeeds("recover --yes"), "needs no recovery")
		w.wantHealthy(oldCluster, clusterRevision)
	})
	inWorld(t, func(t *testing.T, w *world) {
		w.setVolumes(map[string]volume{"etcd-1": cordonedVolume, "etcd-2": cordonedVolume})
		time.AfterFunc(30*time.Second, func() { w.locked(func() { w.volumes["etcd-1"].hasNoNode = false }) })
		assert.Contains(t, w.succeeds("recover --yes"), "which is a quorum: nothing is lost")
		w.wantOriginalSpec()
		assert.Empty(t, w.eventsLike("new cluster"))
	})
}

// The survivor was cut off, and the others saved a snapshot before they were lost.
func TestRecoverFindsNewerSnapshot(t *testing.T) {
	t.Parallel()
	const newer = "etcd-1-c1-r119.db"
	partitionedSurvivor := func(w *world) {
		w.loseQuorum()
		w.change(func() {
			w.addSnapshot(oldCluster, 119)
			w.addSnapshot("ff", 5000)
		})
	}
	inWorld(t, func(t *testing.T, w *world) {
		partitionedSurvivor(w)
		text := w.fails("recover --yes")
		assert.Contains(t, text, "kubectl etcdinit restore "+newer)
		assert.NotContains(t, text, "start the clients")
		assert.Empty(t, w.eventsLike("save"))
		assert.Contains(t, w.fails("recover --yes"), "kubectl etcdinit restore "+newer, "a repeated command")
		w.succeeds("restore --yes " + newer)
		w.wantHealthy("c3", 119)
	})
	for _, restartsPods := range []bool{false, true} {
		inWorld(t, func(t *testing.T, w *world) {
			partitionedSurvivor(w)
			killAfterRecovery(w, restartsPods)
			assert.Contains(t, w.fails("recover --yes"), "kubectl etcdinit restore "+newer, "a resumed command")
			assert.Empty(t, w.eventsLike("save"))
			w.wantOriginalSpec()
		})
	}
}

func killAfterRecovery(w *world, restartsPods bool) {
	w.killOnEvent("recover --yes", "new cluster")
	w.change(func() {})
	if restartsPods {
		w.change(func() {
			for _, p := range w.livePods() {
				w.deletePod(p)
			}
		})
	}
}

func TestCancelAfterRecoveredPodsRestarted(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		killAfterRecovery(w, true /* restartsPods */)
		assert.Contains(t, w.succeeds("cancel"), "too late")
	})
}

// The survivor's disk is wiped after the confirmation, and another cluster starts.
func TestRecoverDoesNotTakeAnotherClusterForItsOwn(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		killAfterRecovery(w, false /* restartsPods */)
		fresh := volume{cluster: "e0", revision: 1}
		w.setVolumes(map[string]volume{"etcd-0": fresh, "etcd-1": fresh, "etcd-2": fresh})
		text := w.fails("recover --yes")
		assert.Contains(t, text, "cluster e0 is running, but no pod shows that it was recovered from cluster c1")
		assert.NotContains(t, text, "start the clients")
		assert.Empty(t, w.eventsLike("save"))
	})
}

func TestRecoverWithoutBackups(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		w.change(func() { w.cronJobs = nil })
		text := w.succeeds("recover --yes")
		assert.Contains(t, text, "Cannot compare the recovered data with the snapshots")
		assert.Contains(t, text, "The recovered data has revision 100.")
		w.wantHealthy("c2", clusterRevision)
	})
}

// recoveryCommit is what a member has committed to in a recovery of the old cluster.
func recoveryCommit() *volume {
	of := object{"clusterID": oldCluster, "term": 2, "index": clusterRevision}
	return &volume{revision: clusterRevision, origin: object{"source": "the newest data", "rebirth": object{"of": of}}}
}

func TestRecoverFinishesCancelledCommit(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.setVolumes(map[string]volume{"etcd-1": {commit: recoveryCommit()}, "etcd-2": {}})
		assert.Contains(t, w.succeeds("recover", "yes"), "finish the recovery of cluster c1, to which etcd-1 has committed")
		w.wantHealthy("c2", clusterRevision)
	})
}

// The test follows the warning above the prompt.
func TestRecoverExplainsOutdatedCommit(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.setVolumes(map[string]volume{"etcd-1": {commit: recoveryCommit()}})
		_, revision := w.write()
		w.setVolumes(map[string]volume{"etcd-2": {}})
		r := w.run("recover", "yes")
		require.True(t, r.wasInterrupted)
		assert.Contains(t, r.text, "answer yes anyway, wait until all pods have restarted, and press Ctrl-C")
		w.succeeds("replace etcd-1", "data-etcd-1")
		assert.Contains(t, w.succeeds("recover"), "Saving a snapshot of the new cluster")
		w.wantHealthy("c2", revision)
	})
}

// TestKubectlPlugin in internal/ops/recovery writes the file from recovery.Survey.
func TestVerdictMatchesEtcdinit(t *testing.T) {
	t.Parallel()
	content, err := os.ReadFile("testdata/verdicts.jsonl")
	require.NoError(t, err)
	require.NotEmpty(t, content)
	adviceForHosts := strings.NewReplacer(", so just start etcd there", "", " (then replace the lost members)", "",
		"\nif the peer URLs have changed, follow the output of a node that has data", "")
	for line := range strings.Lines(string(content)) {
		var want struct {
			Remains          survey
			Verdict          string
			CanRestart       bool
			Cluster, AtLeast string
		}
		require.NoError(t, json.Unmarshal([]byte(line), &want))
		want.Verdict = adviceForHosts.Replace(want.Verdict)
		assert.Equal(t, want.Verdict, strings.Join(want.Remains.verdict(), "\n"), line)
		assert.Equal(t, want.CanRestart, want.Remains.canRestart(), line)
		if want.Cluster != "" {
			wantTask := task{container: recoverContainer, oldCluster: want.Cluster, atLeast: want.AtLeast}
			assert.Equal(t, wantTask, recoveryOf(want.Remains.newest().logPosition), line)
		}
	}
}
