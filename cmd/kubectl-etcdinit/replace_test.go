package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	apps "k8s.io/api/apps/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

var (
	damagedVolume = volume{Cluster: oldCluster, Revision: clusterRevision, IsDamaged: true}
	// cordonedVolume is intact, but its pod cannot be scheduled.
	cordonedVolume = volume{Cluster: oldCluster, Revision: clusterRevision, HasNoNode: true}
	// slowVolume is intact, but its pod takes longer to start than any command waits.
	slowVolume = volume{Cluster: oldCluster, Revision: clusterRevision, StartDelay: 24 * time.Hour}
)

func TestReplaceWithQuorum(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		volume     volume
		wantDelete []string
	}{
		"damaged": {volume: damagedVolume, wantDelete: []string{"delete PVC data-etcd-2"}},
		"lost":    {volume: cordonedVolume, wantDelete: []string{"delete PVC data-etcd-2"}},
		"empty":   {volume: volume{}},
		"learner": {volume: volume{Cluster: oldCluster, IsLearner: true}},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.SetVolumes(map[string]volume{"etcd-2": test.volume})
				assert.Contains(t, w.succeeds("replace etcd-2", "yes"), "etcd-2 is a voting member")
				assert.ElementsMatch(t, test.wantDelete, w.EventsLike("delete PVC"))
				assert.Empty(t, w.EventsLike("template", "delete etcd-0", "delete etcd-1"))
				w.wantHealthy(oldCluster, clusterRevision)
			})
		})
	}
}

func TestReplaceWithoutQuorum(t *testing.T) {
	t.Parallel()
	const restore, recoverQuorum = "restore --yes " + oldSnapshot, "recover --yes"
	for _, test := range []struct {
		name       string
		volumes    map[string]volume
		unfinished string
		refusal    string // "" if etcd-2 may be emptied
	}{
		{name: "no procedure", volumes: map[string]volume{"etcd-1": {}, "etcd-2": cordonedVolume}, refusal: "may hold the last copy"},
		{name: "no procedure, last survivor", volumes: map[string]volume{"etcd-0": {}, "etcd-1": {}}, refusal: "may hold the last copy"},
		{name: "no procedure, needed for the quorum", volumes: map[string]volume{"etcd-1": damagedVolume}, refusal: "etcd-1: silent"},
		{name: "restore", volumes: map[string]volume{"etcd-0": {}, "etcd-1": {}, "etcd-2": cordonedVolume}, unfinished: restore},
		{name: "recover, a survivor", volumes: map[string]volume{"etcd-1": {}, "etcd-2": cordonedVolume}, unfinished: recoverQuorum},
		{
			name: "recover, the others are empty", volumes: map[string]volume{"etcd-0": {}, "etcd-1": {}, "etcd-2": cordonedVolume},
			unfinished: recoverQuorum, refusal: "no other pod is known to have usable data",
		},
		{
			name: "recover, the others are damaged", volumes: map[string]volume{"etcd-0": damagedVolume, "etcd-1": {}, "etcd-2": slowVolume},
			unfinished: recoverQuorum, refusal: "no other pod is known to have usable data",
		},
		{
			name: "recover, the others are unread", volumes: map[string]volume{"etcd-0": slowVolume, "etcd-1": {}, "etcd-2": damagedVolume},
			unfinished: recoverQuorum, refusal: "no other pod is known to have usable data",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			sampleByName(t)
			inWorld(t, func(t *testing.T, w *world) {
				w.SetVolumes(test.volumes)
				if test.unfinished != "" {
					require.Error(t, w.run(test.unfinished).err)
				}
				if test.refusal != "" {
					assert.Contains(t, w.fails("replace etcd-2 --yes", "data-etcd-2"), test.refusal)
					assert.Empty(t, w.EventsLike("delete PVC"))
					return
				}
				assert.Contains(t, w.fails("replace etcd-2 --yes", "yes"), "may hold the last copy of some writes")
				assert.Empty(t, w.EventsLike("delete PVC"))
				w.succeeds("replace etcd-2 --yes", "data-etcd-2")
				w.succeeds(test.unfinished)
				assert.Equal(t, []string{"delete PVC data-etcd-2"}, w.EventsLike("delete PVC", "bootstrap"))
				w.wantOriginalSpec()
			})
		})
	}
}

func TestReplaceChecksAgainAfterTheAnswer(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	for name, meanwhile := range map[string]func(*world){
		"the survivor is lost": func(w *world) { w.SetVolumes(map[string]volume{"etcd-0": {}}) },
		"the survivor's PVC is deleted": func(w *world) {
			w.Change(func() { w.Claims["data-etcd-0"].DeletionTimestamp = new(meta.Now()) })
		},
		"the node is uncordoned":    func(w *world) { w.Change(func() { w.Volumes["etcd-2"].HasNoNode = false }) },
		"the recovery is cancelled": func(w *world) { w.succeeds("cancel") },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.SetVolumes(map[string]volume{"etcd-1": {}, "etcd-2": cordonedVolume})
				require.Error(t, w.run("recover --yes").err)
				r := w.runAs(user{answers: []string{"data-etcd-2"}, beforeAnswer: func() { meanwhile(w) }}, "replace etcd-2")
				assert.Error(t, r.err)
				assert.Contains(t, r.text, "Type the name of the PVC")
				assert.Empty(t, w.EventsLike("delete PVC"))
			})
		})
	}
	t.Run("the quorum is lost", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			loseMember := func() { w.SetVolumes(map[string]volume{"etcd-0": {}}) }
			r := w.runAs(user{answers: []string{"yes"}, beforeAnswer: loseMember}, "replace etcd-2")
			assert.ErrorContains(t, r.err, "too few of the other members are healthy")
			assert.Empty(t, w.EventsLike("delete PVC"))
		})
	})
	t.Run("the pod of a terminating PVC restarts", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			w.Change(func() { w.Claims["data-etcd-1"].DeletionTimestamp = new(meta.Now()) })
			restart := func() { w.Change(func() { w.DeletePod(w.Pods["etcd-1"]) }) }
			r := w.runAs(user{answers: []string{"data-etcd-2"}, beforeAnswer: restart}, "replace etcd-2 --yes")
			assert.ErrorContains(t, r.err, "too few of the other members are healthy")
			assert.Empty(t, w.EventsLike("delete PVC"))
		})
	})
	t.Run("another PVC is deleted", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			deleteClaim := func() { w.Change(func() { w.Claims["data-etcd-1"].DeletionTimestamp = new(meta.Now()) }) }
			r := w.runAs(user{answers: []string{"yes"}, beforeAnswer: deleteClaim}, "replace etcd-2")
			assert.Error(t, r.err)
			assert.Contains(t, r.text, "answer no, and first run kubectl etcdinit replace etcd-1")
			assert.Empty(t, w.EventsLike("delete PVC"))
		})
	})
}

// Pods that have not restarted with the restore would start an empty cluster with the new volume.
func TestReplaceNeedsTheTaskInAllPods(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-0": {}, "etcd-1": {}, "etcd-2": damagedVolume})
		w.Change(func() {
			w.Set.Spec.UpdateStrategy = apps.StatefulSetUpdateStrategy{Type: apps.OnDeleteStatefulSetStrategyType}
		})
		w.killOnEvent(restoreOldSnapshot, "template: restore")
		assert.Contains(t, w.fails("replace etcd-2", "data-etcd-2"), "not all pods have restarted")
		w.fails(restoreOldSnapshot)
		w.succeeds("replace etcd-2", "data-etcd-2")
		w.succeeds(restoreOldSnapshot)
		assert.Empty(t, w.EventsLike("bootstrap"))
	})
}

func TestReplaceDoesNotTrustReadiness(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Change(func() { w.ProbesLie, w.Partitioned = true, "etcd-0 etcd-1" })
		assert.Contains(t, w.fails("replace etcd-2 --yes"), "too few of the other members are healthy")
		w.wantNoChange()
	})
}

// An interrupted replace can leave a PVC that the next restart of its pod deletes.
func TestTerminatingClaimNeedsItsName(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"recover --yes", "restore --yes " + oldSnapshot} {
		inWorld(t, func(t *testing.T, w *world) {
			w.loseQuorum()
			w.Change(func() { w.Claims["data-etcd-0"].DeletionTimestamp = new(meta.Now()) })
			assert.Contains(t, w.fails(line, "yes"), "completes the deletion of its PVC data-etcd-0")
			w.wantNoChange()
		})
	}
}

// The members whose PVCs are terminating count for the quorum only until they restart.
func TestReplaceDuringAnotherDeletion(t *testing.T) {
	t.Parallel()
	const warning = "all data in that PVC\n\nWarning: The PVC data-etcd-1 is already being deleted"
	for name, test := range map[string]struct {
		volume        volume
		isTerminating bool
		wantWarning   bool
	}{
		"intact":              {volume: volume{Cluster: oldCluster, Revision: clusterRevision}, wantWarning: true},
		"unread":              {volume: cordonedVolume, wantWarning: true},
		"damaged":             {volume: damagedVolume},
		"another cluster's":   {volume: volume{Cluster: "ff", Revision: 5000}},
		"already terminating": {volume: volume{Cluster: oldCluster, Revision: clusterRevision}, isTerminating: true},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.SetVolumes(map[string]volume{"etcd-2": test.volume})
				w.Change(func() {
					w.Claims["data-etcd-1"].DeletionTimestamp = new(meta.Now())
					if test.isTerminating {
						w.Claims["data-etcd-2"].DeletionTimestamp = new(meta.Now())
					}
				})
				if test.wantWarning {
					assert.Contains(t, w.fails("replace etcd-2 --yes", "yes"), warning)
					w.wantNoChange()
				}
				output := w.succeeds("replace etcd-2 --yes", "data-etcd-2")
				assert.Equal(t, test.wantWarning, strings.Contains(output, warning))
				w.wantHealthy(oldCluster, clusterRevision)
			})
		})
	}
}

func TestReplaceJoinsEmptyVolumeBesideTerminatingClaims(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-0": {}})
		w.Change(func() {
			w.Claims["data-etcd-1"].DeletionTimestamp = new(meta.Now())
			w.Claims["data-etcd-2"].DeletionTimestamp = new(meta.Now())
		})
		assert.Contains(t, w.succeeds("replace etcd-0 --yes"), "etcd-0 is a voting member")
	})
}

func TestReplaceOfAnotherClustersData(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-2": {Cluster: "ff", Revision: 5000}})
		assert.Contains(t, w.fails("replace etcd-2 --yes"), "etcd-2 has another cluster's data")
		w.wantNoChange()
		w.succeeds("replace etcd-2 --yes", "data-etcd-2")
		w.wantHealthy(oldCluster, clusterRevision)
	})
}

func TestReplaceOnNodeThatIsDown(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": {}, "etcd-2": {Cluster: oldCluster, IsNodeDown: true}})
		const hint = "its node node-etcd-2 does not respond. Only if that node is powered off, run kubectl taint node node-etcd-2 "
		assert.Contains(t, w.run("recover --yes").text, hint)
		r := w.run("replace etcd-2", "data-etcd-2")
		assert.True(t, r.wasInterrupted)
		assert.Contains(t, r.text, hint)
		w.Change(func() { delete(w.Pods, "etcd-2") })
		assert.Contains(t, w.succeeds("replace etcd-2"), "etcd-2 has an empty volume")
	})
}

func TestReplaceEndsOnlyTheGracePeriod(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	for name, setUp := range map[string]func(*world){"init": keepHealthy, "exec": useExec} {
		for cause, isEnded := range map[string]bool{"etcd-2 is replaced after --replace-after 5m0s": true, "etcd-2 still runs elsewhere": false} {
			t.Run(name+"/"+cause, func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					setUp(w)
					w.Locked(func() { w.ReplacementWait = cause })
					began := time.Now()
					w.succeeds("replace etcd-2 --yes")
					assert.Equal(t, isEnded, time.Since(began) < time.Minute, "by the simulated clock")
					assert.Equal(t, isEnded, len(w.EventsLike("remove member etcd-2")) == 1)
					w.wantHealthy(oldCluster, clusterRevision)
				})
			})
		}
	}
}
