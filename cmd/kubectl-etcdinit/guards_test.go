package main

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

func TestOnlyTheMountedClaimsAreDeleted(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Locked(func() { w.Claims["logs-etcd-1"] = w.Claims["data-etcd-1"].DeepCopy() })
		w.succeeds("replace pod/etcd-1 --yes")
		assert.Equal(t, []string{"delete PVC data-etcd-1"}, w.EventsLike("delete PVC"))
	})
}

func TestReplaceLeavesLaterClaimAlone(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		otherUser := func() { w.succeeds("replace etcd-1 --yes") }
		require.NoError(t, w.runAs(user{answers: []string{"yes"}, beforeAnswer: otherUser}, "replace etcd-1").err)
		assert.Len(t, w.EventsLike("delete PVC"), 1)
	})
}

func TestReplaceAfterClaimIsGone(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": {}})
		w.Locked(func() { delete(w.Claims, "data-etcd-1") })
		assert.Regexp(t, `lost +nothing`, w.succeeds("replace etcd-1 --yes"))
		assert.Equal(t, []string{"delete etcd-1"}, w.EventsLike("delete"), "the kubelet may not retry for five minutes")
	})
}

func TestReplaceDoesNotRestartWaitingMember(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": {Cluster: oldCluster, IsLearner: true}})
		w.succeeds("replace etcd-1 --yes")
		w.wantNoChange()

		w.SetVolumes(map[string]volume{"etcd-1": {}})
		loseMember := func() { w.SetVolumes(map[string]volume{"etcd-0": {}}) }
		assert.ErrorContains(t, w.runAs(user{answers: []string{"yes"}, beforeAnswer: loseMember}, "replace etcd-1").err, "no other pod is ready")
		w.wantNoChange()
	})
}

func TestReplaceReleasesHeldPod(t *testing.T) {
	t.Parallel()
	inWorld(t, func(_ *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": {HasNoNode: true}})
		w.Change(func() {
			w.Pods["etcd-1"].Finalizers, w.Claims["data-etcd-1"].Spec.VolumeName = []string{podstate.HoldFinalizer}, ""
			w.DeletePod(w.Pods["etcd-1"])
			w.Volumes["etcd-1"].HasNoNode = false
		})
		w.succeeds("replace etcd-1 --yes")
	})
}

func TestReplaceOutlastsDNSCache(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Locked(func() { w.DNSCacheExpiry = time.Now().Add(30 * time.Second) })
		w.succeeds("replace etcd-1 --yes")
		w.Change(func() { w.DNSCacheExpiry = time.Now().Add(time.Hour) })
		assert.Contains(t, w.fails("replace etcd-1 --yes"), "cannot ask the members from etcd-0: no answer in time")
		w.wantNoChange()
	})
}

func TestReplaceDuringRestore(t *testing.T) {
	t.Parallel()
	t.Run("the old cluster serves", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			w.killOnEvent(restoreOldSnapshot, "create etcd-2")
			w.Change(func() {})
			assert.Contains(t, w.succeeds("replace etcd-2 --yes"), "etcd-2 has an empty volume. To continue, run kubectl etcdinit restore")
			w.succeeds("restore --yes")
			w.wantHealthy("c2", snapshotRevision)
		})
	})
	t.Run("the new cluster serves", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			w.killOnEvent(restoreOldSnapshot, "new cluster")
			w.Change(func() {})
			assert.Contains(t, w.succeeds("replace etcd-2 --yes"), "still has an unfinished restore")
			assert.Contains(t, w.fails("restore --yes etcd-1-c1-r100.db"), "an unfinished restore of another snapshot")
			assert.Contains(t, w.succeeds("restore --yes"), "Restored "+oldSnapshot+" as the new cluster c2.")
			w.wantHealthy("c2", snapshotRevision)
		})
	})
}

// A request fails at each point in turn. The command must then not report success unless it has done its work, and
// a second run must finish it without losing anything else.
func TestEachRequestFails(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		setUp         func(*world)
		line, cluster string
		revision      int64
	}{
		{setUp: keepHealthy, line: "replace --yes etcd-1", cluster: oldCluster, revision: clusterRevision},
		{setUp: keepHealthy, line: restoreOldSnapshot, cluster: "c2", revision: snapshotRevision},
		{setUp: (*world).loseQuorum, line: "recover --yes", cluster: "c2", revision: clusterRevision},
	} {
		t.Run(test.line, func(t *testing.T) {
			t.Parallel()
			hasFailed := true
			for n := 1; hasFailed; n += stride() {
				inWorld(t, func(t *testing.T, w *world) {
					test.setUp(w)
					send, count := w.failNth(n)
					r := w.runAs(user{send: send}, test.line)
					hasFailed = count() >= n
					assert.False(t, r.wasInterrupted)
					if hasRemovedTask := len(w.EventsLike("template: ")) > len(w.EventsLike("template: re")); r.err != nil && !hasRemovedTask {
						w.succeeds(test.line)
					}
					w.wantHealthy(test.cluster, test.revision)
					assert.Empty(t, w.EventsLike("bootstrap", "delete PVC data-etcd-0", "delete PVC data-etcd-2"))
				})
			}
		})
	}
}

// The members may have replaced their data, and clients may have written to the new cluster.
func TestUnreadableResultStopsRepeatedCommand(t *testing.T) {
	t.Parallel()
	for line, setUp := range map[string]func(*world){restoreOldSnapshot: keepHealthy, "recover --yes": (*world).loseQuorum} {
		inWorld(t, func(t *testing.T, w *world) {
			setUp(w)
			w.killOnEvent(line, "new cluster")
			w.Change(func() {})
			withoutKubelet := w.refusing("/log", http.StatusInternalServerError, "connection refused")
			assert.ErrorContains(t, w.runAs(user{send: withoutKubelet}, line).err, "cannot read the result of etcd-0")
			w.wantNoChange()
		})
	}
}

// timeOutRecovery confirms a recovery, which then times out because etcd-2 has no node.
func timeOutRecovery(w *world) {
	w.loseQuorum()
	cordon := func() { w.Locked(func() { w.Volumes["etcd-2"].HasNoNode, w.FatalEvent = true, "create etcd-2" }) }
	w.runAs(user{answers: []string{"yes"}, beforeAnswer: cordon}, "recover")
	time.Sleep(4 * time.Minute)
}

func TestConfirmedRecoveryIsRepeated(t *testing.T) {
	t.Parallel()
	t.Run("a volume is still unread, and may have committed", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			timeOutRecovery(w)
			w.OnEvent("delete etcd-0", func() { w.Volumes["etcd-2"].HasNoNode = false })
			text := w.succeeds("recover")
			assert.NotContains(t, text, "dry run")
			assert.NotContains(t, text, "Restarting etcd-2", "it has not used any of its time")
			w.wantHealthy("c2", clusterRevision)
		})
	})
	t.Run("no member has committed, so the user is asked again", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			timeOutRecovery(w)
			w.Change(func() { w.Volumes["etcd-2"].HasNoNode, w.AnswersWithoutQuorum = false, true })
			time.Sleep(4 * time.Minute)
			assert.Contains(t, w.fails("recover", "no"), "Restarting all pods for a dry run")
			assert.Empty(t, w.EventsLike("new cluster"))
		})
	})
	t.Run("etcd does not say which cluster it runs", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			timeOutRecovery(w)
			w.Change(func() { w.Volumes["etcd-2"].HasNoNode = false })
			time.Sleep(4 * time.Minute)
			assert.NotContains(t, w.succeeds("recover"), "dry run")
			w.wantHealthy("c2", clusterRevision)
		})
	})
	t.Run("the volume is lost after all", func(t *testing.T) {
		inWorld(t, func(_ *testing.T, w *world) {
			timeOutRecovery(w)
			w.Change(func() { w.Volumes["etcd-2"].IsNodeDown = true })
			w.succeeds("recover", "data-etcd-2", "yes")
			w.wantHealthy("c2", clusterRevision)
		})
	})
}

func TestRecoverRefusesTwoClusters(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": {Cluster: "ff", Revision: 5000}, "etcd-2": {}})
		assert.Contains(t, w.fails("recover --yes"), "there is no single cluster to continue from")
		assert.Empty(t, w.EventsLike("new cluster"))
		w.succeeds("replace etcd-1", "data-etcd-1")
		w.succeeds("recover --yes")
		w.wantHealthy("c2", clusterRevision)
	})
}

func TestRecoverChecksItsCronJobFirst(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		assert.Contains(t, w.fails("recover --yes --cronjob typo"), "no CronJob was found with the name typo")
		w.wantNoChange()
	})
}

func TestRecoverAcceptsSnapshotOfTheSameRevision(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		w.Change(func() { w.AddSnapshot(oldCluster, clusterRevision) })
		assert.Contains(t, w.succeeds("recover --yes"), "the highest has revision 100")
		assert.Contains(t, w.succeeds("recover --yes"), "The quorum was just recovered, as the new cluster c2, so it is not recovered again")
	})
}

func TestRecoverSaysWhyItHasNothingToCompare(t *testing.T) {
	t.Parallel()
	for want, otherFiles := range map[string][]output.SnapshotFile{
		"There is no snapshot of the old cluster": nil, "do not show their revisions": {{Name: "copy.db"}},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			w.loseQuorum()
			w.Locked(func() { w.Snapshots, w.OtherFiles = nil, otherFiles })
			assert.Contains(t, w.succeeds("recover --yes"), want)
		})
	}
}

func TestRestoreThatHasJustFinishedIsNotRepeated(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.succeeds(restoreOldSnapshot)
		assert.Empty(t, w.EventsLike("patch"), "no pod was held")
		_, revision := w.Write()
		assert.Contains(t, w.succeeds(restoreOldSnapshot), "This snapshot was just restored")
		w.wantHealthy("c2", revision)
	})
	inWorld(t, func(t *testing.T, w *world) {
		useOnDelete(w)
		w.succeeds(restoreOldSnapshot)
		send := w.refusing("etcdinit-task-restore", http.StatusInternalServerError, "connection refused")
		assert.ErrorContains(t, w.runAs(user{send: send}, restoreOldSnapshot).err, "cannot read the result")
		time.Sleep(time.Hour)
		assert.Contains(t, w.fails(restoreOldSnapshot), "The previous restore used the same snapshot")
	})
}

func TestRestoreRejectsBadInput(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		assert.Contains(t, w.fails(restoreOldSnapshot+" --cluster-id=xyz"), "is not a cluster ID")
		assert.Contains(t, w.fails(restoreOldSnapshot+" --cluster-id=0"), "is not a cluster ID")
		assert.Contains(t, w.fails(restoreOldSnapshot+" --cluster-id=10000000000000000"), "is not a cluster ID")
		w.Locked(func() { w.Snapshots = nil })
		assert.Contains(t, w.fails("restore"), "the backup location has no snapshots")
		w.wantNoChange()
	})
}

func TestRestoreWarnsIfCurrentDataIsNotSaved(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Locked(func() { w.BackupsAreFull = true })
		text := w.fails(restoreOldSnapshot)
		assert.Contains(t, text, "Warning: The current data was not saved")
		assert.Contains(t, text, "the new cluster is running, but has no snapshot")
		assert.NotContains(t, text, "Check your keys, and start the clients")
		w.wantHealthy("c2", snapshotRevision)
	})
}

func TestRequestBeginsAfterTheAnswer(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		slowUser := user{answers: []string{"yes"}, beforeAnswer: func() { time.Sleep(61 * time.Minute) }, patience: 2 * time.Hour}
		require.NoError(t, w.runAs(slowUser, "restore "+oldSnapshot).err)
	})
}

// Kubernetes deletes all outdated pods at once that have not been ready for minReadySeconds.
func TestTemplateChangesOnlyWhenAllPodsAreAvailable(t *testing.T) {
	t.Parallel()
	restartTwo := func(w *world) {
		w.Locked(func() { w.Set.Spec.MinReadySeconds, w.original.MinReadySeconds = 90, 90 })
		w.Change(func() { w.DeletePod(w.Pods["etcd-0"]) })
		w.Change(func() { w.DeletePod(w.Pods["etcd-1"]) })
	}
	inWorld(t, func(t *testing.T, w *world) {
		restartTwo(w)
		w.killOnEvent(restoreOldSnapshot, "create etcd-2")
		w.Locked(func() { assert.False(t, w.HasLostQuorum) })
	})
	for _, line := range []string{"restore --yes", "cancel"} {
		inWorld(t, func(t *testing.T, w *world) {
			w.killOnEvent(restoreOldSnapshot, "new cluster")
			w.Change(func() {})
			restartTwo(w)
			assert.Contains(t, w.run(line).text, "The StatefulSet is as it was")
			time.Sleep(time.Minute)
			w.Locked(func() { assert.False(t, w.HasLostQuorum, line) })
		})
	}
}

// The restart that each command causes would complete the deletion.
func TestTerminatingClaimCountsAsEmpty(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		w.Change(func() {
			for _, claim := range []string{"data-etcd-0", "data-etcd-1"} {
				w.Claims[claim].DeletionTimestamp = new(meta.Now())
			}
		})
		text := w.fails("recover --yes", "data-etcd-0")
		assert.Contains(t, text, "all volumes are empty")
		assert.Equal(t, 1, strings.Count(text, claimPrompt), "etcd-1 has no data")
		w.wantNoChange()
	})
	inWorld(t, func(t *testing.T, w *world) {
		stuckRestore(w)
		w.Change(func() { w.Claims["data-etcd-0"].DeletionTimestamp = new(meta.Now()) })
		assert.Contains(t, w.succeeds("status"), "its PVC data-etcd-0 is deleted when the pod restarts")
		assert.Contains(t, w.fails("cancel --yes"), "completes the deletion of its PVC data-etcd-0")
		w.wantNoChange()
	})
}

func TestCancelRestartsPodsWithoutRollout(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Locked(func() {
			w.Set.Spec.UpdateStrategy.Type = "OnDelete"
			w.original.UpdateStrategy.Type = "OnDelete"
		})
		stuckRestore(w)
		assert.Contains(t, w.cancels("cancel"), "To see when the pods are ready")
		wantSurvivorFirst(t, w)
	})
}

func TestCancelNeedsItsPermissions(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		stuckRestore(w)
		w.Locked(func() { w.Denied = []string{"delete pods"} })
		assert.Contains(t, w.fails("cancel"), "you lack permissions")
		w.wantNoChange()
	})
}

func TestChangeOfTheStatefulSetIsNotOverwritten(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		upgrade := func(request *http.Request) (*http.Response, error) {
			if request.Method == http.MethodPatch && strings.Contains(request.URL.Path, "/statefulsets/") {
				w.Locked(func() { w.Set.Generation++ })
			}
			return w.RoundTrip(request)
		}
		assert.ErrorContains(t, w.runAs(user{send: upgrade}, restoreOldSnapshot).err, "cannot change the StatefulSet")
		w.wantNoChange()

		otherUser := func() { w.killOnEvent(restoreOldSnapshot, "template: restore") }
		r := w.runAs(user{answers: []string{"yes"}, beforeAnswer: otherUser}, "restore --cluster-id=ff "+oldSnapshot)
		assert.ErrorContains(t, r.err, "something else has changed")
		assert.Len(t, w.EventsLike("template"), 1)
	})
}

// A pod that is deleted before the controller has seen the task returns without it.
func TestNoPodIsDeletedBeforeTheControllerKnowsTheTask(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": {}, "etcd-2": damagedVolume})
		w.Locked(func() { w.ControllerIsDown = true })
		impatient := user{patience: time.Minute, answers: []string{"data-etcd-2"}}
		assert.Contains(t, w.runAs(impatient, restoreOldSnapshot).text, "waiting for the StatefulSet controller")
		assert.Contains(t, w.fails("replace etcd-2", "data-etcd-2"), "not all pods have restarted")
		assert.Empty(t, w.EventsLike("delete"))
	})
}

func TestDamageThatOnlyAStartFinds(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": {Cluster: oldCluster, FailsWith: 44}})
		assert.Contains(t, w.fails(restoreOldSnapshot), "The data of etcd-1 is damaged: etcdinit exited with status 44")
		w.wantNoChange()
	})
}

func TestHungDiskIsUnread(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": {Cluster: oldCluster, Hangs: true}})
		assert.Contains(t, w.fails(restoreOldSnapshot), "may be intact: etcdinit inspect did not finish within 2m0s")
		w.wantNoChange()
	})
}

func useExec(w *world) {
	w.Change(func() {
		spec := &w.Set.Spec.Template.Spec
		own := spec.InitContainers[0]
		own.Name, own.Args = "etcd", []string{"exec", "--", "etcd", "--data-dir=/data/etcd"}
		own.ReadinessProbe = &core.Probe{}
		spec.InitContainers, spec.Containers = nil, []core.Container{own}
		w.original = *w.Set.Spec.DeepCopy()
	})
	w.Change(func() {})
}

// With etcdinit exec, a running container may still be waiting to start etcd.
func TestProceduresWithExec(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		useExec(w)
		stuckRestore(w)
		w.Locked(func() { w.Volumes["etcd-0"].StartDelay, w.Volumes["etcd-0"].ExecDelay = 0, time.Minute })
		assert.Contains(t, w.succeeds("cancel"), dataRemains)
		w.Locked(func() { assert.Less(t, len(w.Pods["etcd-0"].Spec.EphemeralContainers), 10) })
		wantSurvivorFirst(t, w)
	})
	inWorld(t, func(_ *testing.T, w *world) {
		useExec(w)
		w.loseQuorum()
		w.succeeds("recover --yes")
		w.wantHealthy("c2", clusterRevision)
		w.succeeds("replace etcd-1 --yes")
	})
}

// Copying a large database takes long, and a restart would begin it again.
func TestRepeatedRecoverRestartsNoPodThatIsUnderWay(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": {Commit: recoveryCommit()}, "etcd-2": {}})
		w.Locked(func() { w.Volumes["etcd-0"].Revision++ }) // The commit is outdated, so the pods keep waiting.
		impatient := user{answers: []string{"yes"}, patience: time.Minute}
		w.runAs(impatient, "recover")
		w.Change(func() {})
		assert.True(t, w.runAs(impatient, "recover").wasInterrupted)
		w.wantNoChange()
	})
}
