package main

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// useOnDelete leaves all restarts to the plugin.
func useOnDelete(w *world) {
	w.Locked(func() {
		w.Set.Spec.UpdateStrategy = apps.StatefulSetUpdateStrategy{Type: apps.OnDeleteStatefulSetStrategyType}
		w.original.UpdateStrategy = w.Set.Spec.UpdateStrategy
	})
}

func TestEachStepIsReported(t *testing.T) {
	t.Parallel()
	const rollout = "The StatefulSet is as it was. Its pods now restart one at a time.\nDo not run kubectl rollout undo"
	const end = "Check your keys, and start the clients."
	for name, test := range map[string]struct {
		setUp func(*world)
		line  string
		want  []string
	}{
		"replace": {setUp: keepHealthy, line: "replace --yes etcd-1", want: []string{
			"etcd is running on it.\n\nDeleting the PVC data-etcd-1.\nRestarting etcd-1.",
			"Adding etcd-1 to the cluster as a learner.", "is a voting member.",
		}},
		"restore": {setUp: keepHealthy, line: restoreOldSnapshot, want: []string{
			"Stop all clients first.\n\nSaving the current data.\nChecking the snapshot in etcd-2", "Restarting etcd-0.",
			"Restored " + oldSnapshot + " as the new cluster c2.", "Saving a snapshot of the new cluster.", rollout, end,
		}},
		"restore with OnDelete": {setUp: useOnDelete, line: restoreOldSnapshot, want: []string{"so restart its pods one at a time.", end}},
		"recover": {setUp: (*world).loseQuorum, line: "recover --yes", want: []string{
			"Restarting all pods for a dry run.", "\n\netcd-0  cluster c1", "Recovered cluster c1 as the new cluster c2.", rollout, end,
		}},
		"a repeated recover": {line: "recover", want: []string{"The data has already been recovered.", rollout, end}, setUp: func(w *world) {
			w.loseQuorum()
			killAfterRecovery(w, false /* restartsPods */)
		}},
		"a finished recover": {line: "recover", want: []string{"just recovered", "has revision 100.", end}, setUp: func(w *world) {
			w.loseQuorum()
			w.succeeds("recover --yes")
		}},
		"a finished restore": {line: restoreOldSnapshot, setUp: func(w *world) { w.succeeds(restoreOldSnapshot) }, want: []string{
			"just restored", "Unless that restore reported an error", "To restore the snapshot again",
		}},
		"cancel": {setUp: stuckRestore, line: "cancel", want: []string{"The StatefulSet is as it was.", dataRemains, "etcdinit status"}},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				test.setUp(w)
				for i, part := range test.want {
					test.want[i] = regexp.QuoteMeta(part)
				}
				assert.Regexp(t, "(?s)"+strings.Join(test.want, ".*"), w.succeeds(test.line))
			})
		})
	}
}

func TestFailedRequestIsReported(t *testing.T) {
	t.Parallel()
	replace := "replace --yes etcd-1"
	for _, test := range []struct {
		setUp                    func(*world)
		line, method, path, want string
	}{
		{setUp: keepHealthy, line: replace, method: http.MethodPatch, path: "/pods/etcd-1", want: "cannot annotate the pod etcd-1"},
		{setUp: keepHealthy, line: replace, method: http.MethodDelete, path: "/data-etcd-1", want: "cannot delete the PVC data-etcd-1"},
		{setUp: keepHealthy, line: replace, method: http.MethodDelete, path: "/pods/etcd-1", want: "cannot delete the pod etcd-1"},
		{setUp: stuckRestore, line: "cancel", method: http.MethodPatch, path: "/pods/etcd-2", want: "cannot change the finalizers"},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			test.setUp(w)
			assert.ErrorContains(t, w.runAs(user{send: w.failOnce(test.method, test.path)}, test.line).err, test.want)
			assert.Empty(t, w.EventsLike("template", "delete etcd"))
		})
	}
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		revoke := func() { w.Locked(func() { w.Denied = []string{"patch statefulsets"} }) }
		assert.ErrorContains(t, w.runAs(user{answers: []string{"yes"}, beforeAnswer: revoke}, "recover").err, "cannot change the StatefulSet")
	})
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		send := w.refusing(podspec.InspectContainer, http.StatusInternalServerError, "connection refused")
		assert.ErrorContains(t, w.runAs(user{send: send}, "recover --yes").err, "cannot read the result")
	})
	inWorld(t, func(t *testing.T, w *world) {
		w.Locked(func() { w.MembersCannotReadBackups = true })
		send := w.refusing("/etcd-2/log", http.StatusInternalServerError, "connection refused")
		assert.ErrorContains(t, w.runAs(user{send: send}, restoreOldSnapshot).err, "exited with status 40: cannot read the log")
	})
}

func TestPodDisappearsJustBeforeRequest(t *testing.T) {
	t.Parallel()
	for request, test := range map[string]struct {
		setUp func(*world)
		line  string
	}{
		`^PATCH .*/pods/etcd-2\?`: {setUp: stuckRestore, line: "cancel"},
		`^DELETE .*/pods/etcd-2`:  {setUp: keepHealthy, line: "replace --yes etcd-2"},
		`^PATCH .*/etcd-2\?`:      {setUp: keepHealthy, line: "replace --yes etcd-2"},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			test.setUp(w)
			send := w.before(request, func() { w.Locked(func() { delete(w.Pods, "etcd-2") }) })
			assert.NoError(t, w.runAs(user{send: send}, test.line).err, request)
		})
	}
}

func TestJoin(t *testing.T) {
	t.Parallel()
	t.Run("it waits until the member is ready", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			w.Change(func() { w.Set.Spec.Template.Spec.Containers[0].ReadinessProbe = &core.Probe{InitialDelaySeconds: 30} })
			time.Sleep(3 * time.Minute)
			w.succeeds("replace etcd-1 --yes")
			w.Locked(func() { assert.True(t, podstate.IsReady(w.Pods["etcd-1"].Pod)) })
		})
	})
	t.Run("it tries five times", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			w.Locked(func() { w.BusyJoins = 5 })
			assert.Contains(t, w.fails("replace etcd-1 --yes"), "etcd-1 has not joined: etcdinit exited with status 32")
			w.Locked(func() { w.BusyJoins = 4 })
			w.succeeds("replace etcd-1 --yes")
		})
	})
	t.Run("exec without a probe", func(t *testing.T) {
		inWorld(t, func(_ *testing.T, w *world) {
			useExec(w)
			w.Change(func() { w.Set.Spec.Template.Spec.Containers[0].ReadinessProbe, w.ProbesLie = nil, true })
			w.SetVolumes(map[string]volume{"etcd-1": {Cluster: oldCluster, IsLearner: true}})
			w.succeeds("replace etcd-1 --yes")
		})
	})
}

// The statuses of a pod on a dead node are from before its death.
func TestOldRefusalSaysNothingAboutVolume(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": damagedVolume})
		w.powerOff("etcd-1")
		assert.Contains(t, w.fails("replace etcd-1", "no"), "The volume of etcd-1 could not be read")
	})
}

func TestDryRunNamesTheVolumeThatIsAtFault(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": {}, "etcd-2": damagedVolume})
		assert.Contains(t, w.fails("recover --yes"), "hint: if the volume of etcd-2 is damaged or lost")
	})
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		w.OnEvent("template: recover", func() { w.Volumes["etcd-2"].StartDelay = time.Hour })
		text := w.fails("recover --yes")
		assert.Contains(t, text, "not all members took part within 3m0s\n\netcd-")
		assert.Contains(t, text, "hint: run the command again, which also ends the recovery")
	})
}

// Only a member with data knows that the others have new peer URLs.
func TestRecoverInAnotherNamespace(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Change(func() { w.Partitioned, w.MovedPeers = "etcd-1 etcd-2", []string{"etcd-1", "etcd-2"} })
		w.SetVolumes(map[string]volume{"etcd-0": {}})
		w.OnEvent("new cluster", func() { w.Partitioned = "" })
		assert.Contains(t, w.succeeds("recover --yes"), "these members have new peer URLs: etcd-1, etcd-2")
		w.wantHealthy("c2", clusterRevision)
	})
}

func TestWaitForForecastQuorum(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	t.Run("an empty pod cannot make up for a crash", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			w.SetVolumes(map[string]volume{"etcd-1": crashingVolume, "etcd-2": {StartDelay: time.Hour}})
			assert.Contains(t, w.fails("recover --yes"), "error: etcd-1: etcd keeps crashing")
		})
	})
	t.Run("a member loses its node", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			w.Change(func() { w.Partitioned = "etcd-1" })
			w.SetVolumes(map[string]volume{"etcd-2": {}})
			w.OnEvent("etcd runs in etcd-1", func() {
				w.Volumes["etcd-1"].HasNoNode = true
				w.DeletePod(w.Pods["etcd-1"])
			})
			assert.Regexp(t, `(?s)waiting for etcd-1: the pod cannot be scheduled.*have not formed a quorum`, w.fails("recover --yes"))
		})
	})
}

func TestRecoverComparesDespiteOtherFiles(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		w.Change(func() {
			w.OtherFiles = w.Snapshots
			w.AddSnapshot(oldCluster, 119)
		})
		assert.Contains(t, w.fails("recover --yes"), "a snapshot has writes that the recovered data lacks")
	})
}

// The pods still have the containers of the first procedure, which must not count for the second.
func TestSecondDisasterBeforeTheRollout(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		useOnDelete(w)
		w.succeeds(restoreOldSnapshot)
		w.loseQuorum()
		w.succeeds(restoreOldSnapshot, "etcd")
		w.Locked(func() { assert.Equal(t, "c3", w.ServingCluster()) })
	})
	inWorld(t, func(t *testing.T, w *world) {
		useOnDelete(w)
		w.loseQuorum()
		w.succeeds("recover --yes")
		w.loseQuorum()
		send := w.refusing(podspec.InspectContainer, http.StatusInternalServerError, "the log is lost")
		assert.Contains(t, w.runAs(user{send: send}, "recover").text, "start a new cluster from the data of etcd-0")
	})
}

func TestRestoreFinishesDuringItsChecks(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		stuckRestore(w)
		uncordon := func() { w.Change(func() { w.Volumes["etcd-1"].HasNoNode = false }) }
		r := w.runAs(user{send: w.before("^POST .*/pods", uncordon)}, "restore")
		require.NoError(t, r.err)
		assert.NotContains(t, r.text, "Type yes")
	})
}

func TestContinuedRestoreKeepsItsRequest(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		useOnDelete(w)
		stuckRestore(w)
		impatient := user{patience: time.Minute}
		w.runAs(impatient, "restore --yes")
		w.wantNoChange()

		w.Change(func() { w.Set.Spec.Template.Labels = map[string]string{"fixed": "true"} })
		w.runAs(impatient, "restore --yes")
		assert.NotEmpty(t, w.EventsLike("delete etcd-0"), "the fix must reach the waiting pod")
	})
}

// The pods have restarted after the request had expired, and have ignored it.
func TestExpiredRestoreIsRenewed(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		useOnDelete(w)
		w.killOnEvent(restoreOldSnapshot, "template: restore")
		time.Sleep(61 * time.Minute)
		restartAll(w)
		w.succeeds("restore --yes")
		w.Locked(func() { assert.Equal(t, "c2", w.ServingCluster()) })
	})
}

func TestRestoreBesideEmptyMember(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-2": {}})
		assert.NotContains(t, w.succeeds(restoreOldSnapshot), "Checking the snapshot in")
		w.wantHealthy("c2", snapshotRevision)
	})
	inWorldOf(t, 1, func(t *testing.T, w *world) {
		assert.NotContains(t, w.succeeds(restoreOldSnapshot), "Checking the snapshot in")
	})
}

func TestOnlyOwnHistoryCounts(t *testing.T) {
	t.Parallel()
	inWorld(t, func(_ *testing.T, w *world) {
		w.succeeds(restoreOldSnapshot)
		time.Sleep(time.Minute)
		w.Change(func() { w.Set.UID = "another" })
		w.succeeds(restoreOldSnapshot)
	})
}

func TestNoQuestionOnceTheDataIsReplaced(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.killOnEvent(restoreOldSnapshot, "new cluster")
		w.Change(func() {})
		w.loseNodes("etcd-1", "etcd-2")
		text := w.runAs(user{answers: []string{"data-etcd-1"}, patience: time.Minute}, "restore").text
		assert.Contains(t, text, "run kubectl etcdinit replace etcd-1")
		assert.NotContains(t, text, claimPrompt)
	})
}

func TestQuestionComesWhenCordonedNodeDies(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		useOnDelete(w)
		w.SetVolumes(map[string]volume{"etcd-1": {}, "etcd-2": cordonedVolume})
		time.AfterFunc(2*time.Minute, func() { w.Locked(func() { w.Volumes["etcd-2"].IsNodeDown = true }) })
		listings := 0
		count := func(request *http.Request) (*http.Response, error) {
			if strings.HasSuffix(request.URL.Path, "/nodes") {
				listings++
			}
			return w.RoundTrip(request)
		}
		require.NoError(t, w.runAs(user{answers: []string{"data-etcd-2", "yes"}, send: count}, "recover").err)
		assert.Less(t, listings, 40, "a list of all nodes can be large")
	})
}

func TestNoVolumeIsEmptiedBeforeTheControllerKnowsTheTemplate(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		stuckRestore(w)
		w.Change(func() {
			w.ControllerIsDown = true
			w.Set.Generation++
		})
		assert.Contains(t, w.fails("replace etcd-1", "data-etcd-1"), "not all pods have restarted")
		w.wantNoChange()
	})
}

func TestReplaceWithoutQuorumCompletesDeletion(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		stuckRestore(w)
		assert.Contains(t, w.succeeds("replace etcd-2"), "etcd-2 has an empty volume")
		w.wantNoChange()
		w.Change(func() { w.Claims["data-etcd-2"].DeletionTimestamp = new(meta.Now()) })
		text := w.succeeds("replace etcd-2", "data-etcd-2")
		assert.NotContains(t, text, "Answer no unless", "the pod has a node")
		assert.NotEmpty(t, w.EventsLike("delete etcd-2"))
	})
}

func TestDecliningHoldsNoPodOfAnotherRecovery(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		otherUser := func() {
			w.Change(func() { podspec.SetSetting(&w.Set.Spec.Template.Spec.InitContainers[1], "old-cluster", "ff") })
		}
		assert.ErrorContains(t, w.runAs(user{answers: []string{"no"}, beforeAnswer: otherUser}, "recover").err, "something else has changed")
		assert.Empty(t, w.EventsLike("patch"))
	})
}

func TestCancelReportsCommittedMember(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		stuckRestore(w)
		w.Locked(func() { *w.Volumes["etcd-2"] = committedVolume() })
		assert.Contains(t, w.succeeds("cancel"), "Warning: etcd-2: etcdinit exited with status 42: refused: rebirth-unfinished")
	})
}

func TestHintsAfterFailureWithExec(t *testing.T) {
	t.Parallel()
	for status, suggestsReplace := range map[int32]bool{20: false, 2: true} {
		inWorld(t, func(t *testing.T, w *world) {
			useExec(w)
			w.OnEvent("new cluster", func() {
				v := w.Volumes["etcd-1"]
				v.CrashesEtcd, v.TimeToCrash = status == 2, 21*time.Second
			})
			w.OnEvent("etcd runs in etcd-0", func() {
				if status == 20 {
					w.Volumes["etcd-1"].FailsWith = status
				}
			})
			assert.Equal(t, suggestsReplace, strings.Contains(w.fails(restoreOldSnapshot), "etcdinit replace etcd-1"))
		})
	}
}
