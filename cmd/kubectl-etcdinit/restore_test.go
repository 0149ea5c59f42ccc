package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

const restoreOldSnapshot = "restore --yes " + oldSnapshot

func TestRestoreInPlace(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		text := w.succeeds("restore", oldSnapshot, "yes")
		assert.Regexp(t, `context +production\n +namespace +db\n +StatefulSet +etcd\n.*\n +lost +all writes made after the snapshot`, text)
		assert.Regexp(t, `(?s)The StatefulSet is as it was.*start the clients`, text)
		assert.NotContains(t, text, "could prune")
		assert.NotContains(t, text, "A single member")
		assert.Equal(t, []string{"save c1", "template: restore", "new cluster", "enable authentication", "save c2", "template: "},
			w.EventsLike("save", "template", "new cluster", "enable"))
		w.wantHealthy("c2", snapshotRevision)
	})
}

func TestRestoreOfSingleMember(t *testing.T) {
	t.Parallel()
	inWorldOf(t, 1, func(t *testing.T, w *world) {
		assert.Contains(t, w.succeeds(restoreOldSnapshot), "A single member restores immediately")
		w.wantHealthy("c2", snapshotRevision)
	})
}

func TestRestoreMistakeStopsOnlyTheLastPod(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		line, want string
		unreadable bool
	}{
		"unreadable snapshot": {line: restoreOldSnapshot, unreadable: true, want: "etcd-2: etcdinit exited with status 40"},
		"wrong cluster":       {line: restoreOldSnapshot + " --cluster-id=0BAD", want: "etcd-2 has not restored the snapshot"},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.Change(func() { w.MembersCannotReadBackups = test.unreadable })
				assert.Contains(t, w.fails(test.line), test.want)
				w.succeeds("cancel")
				w.wantHealthy(oldCluster, clusterRevision)
				assert.Empty(t, w.EventsLike("delete etcd-0", "delete etcd-1"))
			})
		})
	}
}

func TestRestoreWithoutQuorumNamesSurvivors(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": cordonedVolume, "etcd-2": {}})
		text := w.fails("restore "+oldSnapshot, "no")
		assert.Contains(t, text, "The data of etcd-0 is intact")
		assert.Contains(t, text, "The volume of etcd-1 could not be read, and may be intact: the pod cannot be scheduled")
		assert.NotContains(t, text, "etcd-2")
		assert.Contains(t, text, "answer no, and run kubectl etcdinit recover -n db")
		w.wantNoChange()
	})
}

func TestRestoreKeepsServingIfMemberCannotTakePart(t *testing.T) {
	t.Parallel()
	for _, v := range []volume{cordonedVolume, damagedVolume} {
		inWorld(t, func(t *testing.T, w *world) {
			w.SetVolumes(map[string]volume{"etcd-1": v})
			assert.Contains(t, w.fails(restoreOldSnapshot), "etcd-1 may not be able to take part")
			w.wantNoChange()
		})
	}
}

func TestRestoreStopsIfQuorumReturnsAtThePrompt(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": cordonedVolume, "etcd-2": {}})
		uncordon := func() { w.Change(func() { w.Volumes["etcd-1"].HasNoNode = false }) }
		r := w.runAs(user{answers: []string{"yes"}, beforeAnswer: uncordon}, "restore "+oldSnapshot)
		assert.ErrorContains(t, r.err, "regained its quorum")
		w.wantNoChange()
	})
}

func TestRestoreOfDamagedLogs(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-0": damagedVolume, "etcd-1": damagedVolume, "etcd-2": damagedVolume})
		assert.Contains(t, w.fails(restoreOldSnapshot), "kubectl etcdinit replace etcd-0")
		for _, pod := range []string{"etcd-0", "etcd-1", "etcd-2"} {
			w.succeeds("replace "+pod, "data-"+pod)
		}
		assert.Contains(t, w.succeeds("restore", "yes"), "to empty volumes")
		assert.Empty(t, w.EventsLike("bootstrap"))
		w.wantHealthy("c2", snapshotRevision)
	})
}

// A volume that could not be read may have data. The restore must then neither discard it nor report success.
func TestRestoreToEmptyVolumesKeepsLateData(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-0": cordonedVolume, "etcd-1": {}, "etcd-2": {}})
		assert.Contains(t, w.run(restoreOldSnapshot).text, "If its volume is lost, press Ctrl-C, run kubectl etcdinit replace etcd-0")
		w.Change(func() { w.Volumes["etcd-0"].HasNoNode = false })
		assert.Contains(t, w.fails(restoreOldSnapshot), "etcd-0 has not restored the snapshot")
		assert.Empty(t, w.EventsLike("new cluster"))
	})
}

func TestRepeatedRestoreAsksAndSavesAgain(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Change(func() { w.MembersCannotReadBackups = true })
		w.fails(restoreOldSnapshot)
		w.Change(func() { w.MembersCannotReadBackups = false })
		time.Sleep(time.Hour)
		_, revision := w.Write()
		assert.Contains(t, w.fails("restore", "no"), "The cluster has kept serving since this restore began")
		assert.Contains(t, w.fails("restore --yes etcd-1-c1-r100.db"), "an unfinished restore of another snapshot")
		assert.Contains(t, w.fails("recover --yes"), "has an unfinished restore")
		w.Change(func() { w.BackupsAreFull = true })
		assert.Contains(t, w.fails(restoreOldSnapshot), "since this restore began cannot be saved")
		w.wantNoChange()
		w.Change(func() { w.BackupsAreFull = false })
		w.succeeds("restore", "yes")
		w.wantHealthy("c2", snapshotRevision)
		saved, _ := output.Listing{Snapshots: w.Snapshots}.HighestRevision(oldCluster)
		assert.Equal(t, revision, saved.Revision)
	})
}

// committedVolume has committed to a restore of OldSnapshot, which was then cancelled.
func committedVolume() volume {
	origin := object{"source": "/backup/" + oldSnapshot, "rebirth": object{"of": object{"clusterID": oldCluster}}}
	return volume{Cluster: oldCluster, Revision: clusterRevision, Commit: &volume{Revision: snapshotRevision, Origin: origin}}
}

// These are the three cases of "If a member has already committed" in docs/recovery.md.
func TestMemberHasCommitted(t *testing.T) {
	t.Parallel()
	t.Run("the old cluster is serving", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			w.SetVolumes(map[string]volume{"etcd-2": committedVolume()})
			_, revision := w.Write()
			assert.Contains(t, w.succeeds("status"), "kubectl etcdinit replace etcd-2")
			assert.Contains(t, w.fails(restoreOldSnapshot, "etcd-2"), "hint: run kubectl etcdinit replace etcd-2")
			w.wantNoChange()
			w.succeeds("replace etcd-2 --yes")
			w.wantHealthy(oldCluster, revision)
		})
	})
	t.Run("it served, and then lost its quorum", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			w.SetVolumes(map[string]volume{"etcd-2": committedVolume()})
			_, revision := w.Write()
			w.SetVolumes(map[string]volume{"etcd-1": {}})
			assert.Contains(t, w.fails(restoreOldSnapshot, "yes"), "If the cluster has had a quorum since then")
			w.wantNoChange()
			assert.Contains(t, w.fails("recover --yes"), "if the cluster has served since etcd-2 committed, run kubectl etcdinit replace etcd-2")
			w.succeeds("replace etcd-2", "data-etcd-2")
			w.succeeds("recover --yes")
			w.wantHealthy("c2", revision)
		})
	})
	t.Run("it has had no quorum since", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			w.SetVolumes(map[string]volume{"etcd-1": committedVolume(), "etcd-2": committedVolume()})
			var other string
			w.Change(func() { other = w.AddSnapshot(oldCluster, 60) })
			assert.Contains(t, w.fails("restore --yes "+other, "etcd-1"), "has committed to restoring another snapshot, "+oldSnapshot)
			w.succeeds(restoreOldSnapshot, "etcd-1")
			w.wantHealthy("c2", snapshotRevision)
		})
	})
}

func TestRestoreWarnsOfPruning(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Change(func() {
			for range 22 {
				w.AddSnapshot(oldCluster, clusterRevision)
			}
		})
		text := w.fails("restore " + oldSnapshot)
		assert.Contains(t, text, "could prune")
		assert.Contains(t, text, "To protect it, answer no, copy it to "+oldSnapshot+".keep")
		w.Change(func() { w.CronJobs[0].Spec.Suspend = new(true) })
		assert.NotContains(t, w.fails("restore "+oldSnapshot), "could prune")
	})
}

func TestRestoreNeedsSharedBackupVolume(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Change(func() { w.Claims["backup"].Spec.AccessModes = []core.PersistentVolumeAccessMode{core.ReadWriteOnce} })
		assert.Contains(t, w.fails(restoreOldSnapshot), "is not ReadWriteMany")
		w.wantNoChange()
	})
}

func TestRestoreStopsIfTaskIsRemoved(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": cordonedVolume, "etcd-2": {}})
		time.AfterFunc(time.Minute, func() {
			w.Locked(func() {
				w.Set.Spec = *w.original.DeepCopy()
				w.Set.Generation++
			})
		})
		assert.Contains(t, w.fails(restoreOldSnapshot), "something else has changed or removed this procedure")
	})
}

// Once the pods have restarted, only the StatefulSet's history shows that the snapshot was already restored.
func TestRestoringTheSameSnapshotAgainNeedsAName(t *testing.T) {
	t.Parallel()
	for _, members := range []int32{1, 3} {
		inWorldOf(t, members, func(t *testing.T, w *world) {
			w.succeeds(restoreOldSnapshot)
			w.Change(func() {})
			w.Change(func() {})
			_, revision := w.Write()
			assert.Contains(t, w.fails(restoreOldSnapshot), "The previous restore used the same snapshot")
			w.wantNoChange()
			w.wantHealthy("c2", revision)
			w.succeeds(restoreOldSnapshot, "etcd")
			w.wantHealthy("c3", snapshotRevision)
			w.succeeds("restore --yes etcd-1-c1-r100.db")
			w.wantHealthy("c4", clusterRevision)
		})
	}
}

func TestRestoreFinishesAtThePrompt(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": {HasNoNode: true}, "etcd-2": {}})
		w.killOnEvent(restoreOldSnapshot, "create etcd-0")
		uncordon := func() { w.Change(func() { w.Volumes["etcd-1"].HasNoNode = false }) }
		r := w.runAs(user{answers: []string{"yes"}, beforeAnswer: uncordon}, "restore")
		require.NoError(t, r.err)
		assert.Contains(t, r.text, "The data has already been replaced")
		w.wantHealthy("c2", snapshotRevision)
	})
}

func TestRestoreRetriesAuthentication(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Change(func() { w.RootPasswordDiffers = true })
		assert.NotContains(t, w.fails(restoreOldSnapshot), "start the clients")
		w.Change(func() { w.RootPasswordDiffers = false })
		assert.Contains(t, w.succeeds("restore"), "start the clients")
		assert.Equal(t, []string{"enable authentication", "save c2"}, w.EventsLike("enable", "save"))
	})
}

// A cancel could start an empty cluster here, so it must not be the only way to another snapshot.
func TestRestoreToEmptyVolumesCanChangeItsSnapshot(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		loseAllVolumes(w)
		var other string
		w.Change(func() { other, w.MembersCannotReadBackups = w.AddSnapshot(oldCluster, 60), true })
		w.fails(restoreOldSnapshot)
		assert.Contains(t, w.fails("restore --yes --cluster-id=c1 "+other), "restore "+other+" to empty volumes")
		w.Locked(func() { w.MembersCannotReadBackups = false })
		w.succeeds("restore --yes")
		w.wantHealthy("c2", 60)
	})
}

func TestRestoreChecksOnLastPodDuringEarlierRollout(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.useMinReadySeconds()
		w.loseQuorum()
		w.succeeds("recover --yes")
		time.Sleep(6 * time.Second)
		assert.Contains(t, w.succeeds(restoreOldSnapshot), "Checking the snapshot in etcd-2")
	})
}

func TestSkipHashCheckAppliesToOneSnapshot(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		loseAllVolumes(w)
		var other string
		w.Change(func() { other, w.MembersCannotReadBackups = w.AddSnapshot(oldCluster, 60), true })
		skipsHashCheck := func(line string) (skips bool) {
			w.fails(line)
			w.Locked(func() { skips = podspec.TaskOf(&w.Set.Spec.Template.Spec).SkipHashCheck })
			return skips
		}
		assert.True(t, skipsHashCheck(restoreOldSnapshot+" --skip-hash-check"))
		assert.True(t, skipsHashCheck("restore --yes"), "the command continues the same restore")
		assert.False(t, skipsHashCheck("restore --yes --cluster-id=c1 "+other))
	})
}
