package main

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

const (
	dataRemains  = "The old data remains"
	dataReplaced = "It was too late to cancel"
	dataUnknown  = "Cannot check whether the members had already replaced their data"
)

// The members cannot be asked in any row, as with a DNS cache that has their old addresses.
func TestCancelSaysWhatHappenedToTheData(t *testing.T) {
	t.Parallel()
	waitForOnePod := func(w *world) {
		w.Change(func() { w.Volumes["etcd-1"].StartDelay = 24 * time.Hour })
		w.killOnEvent(restoreOldSnapshot, "create etcd-1")
		w.Change(func() {})
		w.OnEvent("delete etcd-1", func() { w.Volumes["etcd-1"].StartDelay = 0 })
	}
	waitForOneEmptyPod := func(w *world) {
		loseAllVolumes(w)
		waitForOnePod(w)
	}
	finishing := func(setUp func(*world)) func(*world) {
		return func(w *world) {
			setUp(w)
			w.OnEvent("template: ", func() { w.SeedAll(volume{Cluster: w.NewClusterID(), Revision: snapshotRevision}) })
		}
	}
	for name, test := range map[string]struct {
		setUp func(*world)
		send  func(*world) roundTripper
		want  string
	}{
		"the members wait":         {setUp: waitForOnePod, want: dataRemains},
		"they finish just in time": {setUp: finishing(waitForOnePod), want: dataReplaced},
		"there is no quorum":       {setUp: stuckRestore, want: dataRemains},
		"no pod has restarted": {want: dataRemains, setUp: func(w *world) {
			w.Change(func() { w.Set.Spec.UpdateStrategy.Type = "OnDelete" })
			w.killOnEvent(restoreOldSnapshot, "template: restore")
		}},
		"an earlier cancel was killed": {want: dataReplaced, setUp: func(w *world) {
			waitForOnePod(w)
			origin := object{"source": oldSnapshot, "rebirth": object{"of": object{"clusterID": oldCluster}}}
			w.OnEvent("template: ", func() { w.SeedAll(volume{Cluster: w.NewClusterID(), Revision: snapshotRevision, Origin: origin}) })
			w.Locked(func() { w.Set.Spec.UpdateStrategy.Type = "OnDelete" })
			w.killOnEvent("cancel", "template: ")
			w.Locked(func() { w.DNSCacheExpiry = time.Time{} })
		}},
		"the volumes are still empty": {setUp: waitForOneEmptyPod, want: "no volume is known to have the old data"},
		"they had finished": {want: dataReplaced, setUp: func(w *world) {
			w.killOnEvent(restoreOldSnapshot, "new cluster")
			w.Change(func() {})
		}},
		"they had recovered": {want: dataReplaced, setUp: func(w *world) {
			w.loseQuorum()
			killAfterRecovery(w, false /* restartsPods */)
		}},
		"a recovery has timed out": {setUp: timeOutRecovery, want: dataRemains},
		"a missing pod proves nothing": {want: dataReplaced, setUp: func(w *world) {
			finishing(waitForOnePod)(w)
			w.Change(func() {
				w.RejectedPod = "etcd-2"
				w.DeletePod(w.Pods["etcd-2"])
			})
		}},
		"a pod that cancel has restarted proves nothing": {want: dataUnknown, setUp: func(w *world) {
			finishing(stuckRestore)(w)
			w.killOnEvent("cancel", "etcd runs in etcd-0")
		}},
		"a volume that was empty proves nothing": {setUp: finishing(stuckRestore), want: dataUnknown, send: func(w *world) roundTripper {
			return slowly(w.refusing("/etcd-0/log", http.StatusInternalServerError, "connection refused"))
		}},
		"empty volumes have got some data": {
			want: dataUnknown, send: func(w *world) roundTripper { return slowly(w.RoundTrip) },
			setUp: func(w *world) {
				finishing(waitForOneEmptyPod)(w)
				w.Locked(func() { w.DNSCacheExpiry = time.Time{} })
			},
		},
		"an empty volume has got the snapshot": {want: dataReplaced, setUp: func(w *world) {
			waitForOneEmptyPod(w)
			w.Locked(func() {
				*w.Volumes["etcd-0"] = volume{Cluster: "c2", Origin: object{"source": oldSnapshot}, FailsWith: 44}
			})
		}},
		"an unread volume had data": {want: dataRemains, setUp: func(w *world) {
			w.SetVolumes(map[string]volume{"etcd-0": cordonedVolume, "etcd-1": {}, "etcd-2": {}})
			w.killOnEvent(restoreOldSnapshot, "create etcd-2")
			w.Change(func() { w.Volumes["etcd-0"].HasNoNode = false })
		}},
		"only the members can tell": {want: dataRemains, setUp: func(w *world) {
			w.killOnEvent(restoreOldSnapshot, "create etcd-2")
			w.loseNodes("etcd-2")
			w.killOnEvent("cancel", "template: ")
			w.Locked(func() { w.DNSCacheExpiry = time.Now().Add(30 * time.Second) })
		}},
		"no log can be read": {setUp: finishing(waitForOnePod), want: dataUnknown, send: func(w *world) roundTripper {
			return w.refusing("/log", http.StatusInternalServerError, "connection refused")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			sampleByName(t)
			inWorld(t, func(t *testing.T, w *world) {
				w.Locked(func() { w.DNSCacheExpiry = time.Now().Add(time.Hour) })
				test.setUp(w)
				var u user
				if test.send != nil {
					u.send = test.send(w)
				}
				r := w.runAs(u, "cancel --yes")
				w.wantCancelled(r)
				assert.False(t, r.wasInterrupted)
				assert.Contains(t, r.text, test.want)
			})
		})
	}
}

// A recovery has replaced c1 with c2, so the members ignore a restore that names c1.
func TestCancelOfRestoreWithOutdatedClusterID(t *testing.T) {
	t.Parallel()
	const restoreOfOldCluster = restoreOldSnapshot + " --cluster-id=c1"
	t.Run("a pod still has the recovery's log", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			w.Change(func() { w.Set.Spec.UpdateStrategy.Type = "OnDelete" })
			w.loseQuorum()
			w.succeeds("recover --yes")
			w.Change(func() { w.DeletePod(w.Pods["etcd-1"]) })
			w.fails(restoreOfOldCluster)
			assert.Contains(t, w.succeeds("cancel"), dataRemains)
		})
	})
	for name, hasLostLogs := range map[string]bool{"all pods have restarted": false, "their logs are unreadable too": true} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.loseQuorum()
				w.succeeds("recover --yes")
				w.wantHealthy("c2", clusterRevision)
				w.fails(restoreOfOldCluster)
				time.Sleep(time.Minute)
				send := func(request *http.Request) (*http.Response, error) {
					if hasLostLogs && request.URL.Query().Get("container") == podspec.RestoreContainer {
						return nil, http.ErrAbortHandler
					}
					return w.RoundTrip(request)
				}
				assert.Contains(t, w.runAs(user{send: send}, "cancel").text, dataUnknown)
				w.wantHealthy("c2", clusterRevision)
			})
		})
	}
}

// The snapshot at revision 119 has writes that the survivor lacks.
func TestRecoverThatCannotCompare(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		method, path string
		isDown       bool
	}{
		"the CronJobs cannot be listed":  {method: http.MethodGet, path: "/cronjobs"},
		"the job's pod is not created":   {method: http.MethodPost, path: "/pods"},
		"the backup location is offline": {isDown: true},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.loseQuorum()
				w.Change(func() { w.AddSnapshot(oldCluster, 119) })
				w.Change(func() { w.BackupsAreDown = test.isDown })
				r := w.runAs(user{send: w.failOnce(test.method, test.path)}, "recover --yes")
				assert.ErrorContains(t, r.err, "if a snapshot of cluster c1 is above revision 100")
				assert.NotContains(t, r.text, "start the clients")
				assert.Empty(t, w.EventsLike("save"))
			})
		})
	}
}

// A restore is abandoned, and the cluster serves and is backed up for two hours.
func TestForgottenRestoreNamesNewerSnapshot(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		assert.NotContains(t, w.fails("restore "+oldSnapshot, "no"), "newer snapshot")
		w.killOnEvent(restoreOldSnapshot, "create etcd-2")
		time.Sleep(2 * time.Hour)
		var newest string
		w.Change(func() { newest = w.AddSnapshot(oldCluster, 900) })
		w.Change(func() { w.AddSnapshot("ff", 5000) })
		assert.Contains(t, w.fails("restore", "no"), "run kubectl etcdinit cancel -n db, and then kubectl etcdinit restore "+newest)
		loseAllVolumes(w)
		assert.Contains(t, w.fails("restore", "no"), "answer no, and run kubectl etcdinit restore "+newest)
		w.succeeds("restore --yes " + newest)
		w.wantHealthy("c2", 900)
	})
}

func TestContinuedRestoreDoesNotOfferItsOwnCopy(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		for range 2 {
			w.killOnEvent(restoreOldSnapshot, "template: restore")
			require.NotEmpty(t, w.EventsLike("save c1"))
			w.Change(func() {})
			w.Write()
			assert.NotContains(t, w.fails("restore", "no"), "newer snapshot")
		}
	})
}

// The command was killed after the members had restored, so the task has remained.
func TestLossAfterFinishedRestoreNamesOnlyNewSnapshot(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.killOnEvent(restoreOldSnapshot, "new cluster")
		time.Sleep(time.Hour)
		var discarded, newest string
		w.Change(func() { discarded, newest = w.Snapshots[1].Name, w.AddSnapshot("c2", 70) })
		loseAllVolumes(w)
		text := w.fails("restore", "no")
		assert.Contains(t, text, "answer no, and run kubectl etcdinit restore "+newest)
		assert.NotContains(t, text, discarded)
	})
}

func TestReplaceOfUnreadDataOfAnotherCluster(t *testing.T) {
	t.Parallel()
	for name, setUp := range map[string]func(*world){
		"it has refused": func(w *world) {
			w.Change(func() { w.ChecksPeers = true })
			w.SetVolumes(map[string]volume{"etcd-2": {Cluster: "ff", Revision: 5000}})
			w.powerOff("etcd-2")
		},
		"etcd crashes": func(w *world) {
			w.SetVolumes(map[string]volume{"etcd-2": {Cluster: "ff", Revision: 5000, CrashesEtcd: true}})
		},
	} {
		for _, request := range [][2]string{{http.MethodPatch, "/etcd-2/ephemeralcontainers"}, {http.MethodGet, "/etcd-2/log"}} {
			t.Run(name+request[1], func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					setUp(w)
					send := w.refusing(request[1], http.StatusInternalServerError, "timeout")
					assert.Contains(t, w.runAs(user{send: send}, "replace etcd-2 --yes").text, claimPrompt)
					w.wantNoChange()
				})
			})
		}
	}
}

func TestConcurrentReplacementsKeepTheQuorum(t *testing.T) {
	t.Parallel()
	for _, members := range []int32{3, 5} {
		for _, gap := range []time.Duration{0, 15 * time.Millisecond, 100 * time.Millisecond, 700 * time.Millisecond, 2 * time.Second} {
			inWorldOf(t, members, func(t *testing.T, w *world) {
				var commands sync.WaitGroup
				for _, pod := range w.PodNames() {
					commands.Go(func() { w.runAs(user{send: w.withLatency(20 * time.Millisecond)}, "replace --yes "+pod) })
					time.Sleep(gap)
				}
				commands.Wait()
				w.Locked(func() { assert.False(t, w.HasLostQuorum, "with a gap of %s: %q", gap, w.Events) })
				w.wantHealthy(oldCluster, clusterRevision)
				w.succeeds("replace --yes etcd-0")
			})
		}
	}
}

// After kill -9, the mark remains on a healthy pod.
func TestKilledReplace(t *testing.T) {
	t.Parallel()
	killAfterMark := func(w *world) {
		var isKilled bool
		send := func(request *http.Request) (*http.Response, error) {
			if isKilled {
				return nil, http.ErrAbortHandler
			}
			isKilled = request.Method == http.MethodPatch && strings.HasSuffix(request.URL.Path, "/pods/etcd-1")
			return w.RoundTrip(request)
		}
		require.Error(w.t, w.runAs(user{send: send}, "replace etcd-1 --yes").err)
	}
	inWorld(t, func(t *testing.T, w *world) {
		killAfterMark(w)
		assert.Contains(t, w.succeeds("cancel"), "There is no unfinished")
		text := w.fails("replace etcd-2 --yes")
		assert.Contains(t, text, "another command is replacing etcd-1")
		assert.NotContains(t, text, "recover")
		w.wantNoChange()
		time.Sleep(5 * time.Minute)
		w.succeeds("replace etcd-2 --yes")
	})
	inWorld(t, func(_ *testing.T, w *world) {
		killAfterMark(w)
		w.Change(func() { w.DeletePod(w.Pods["etcd-1"]) })
		w.wantHealthy(oldCluster, clusterRevision)
	})
}

// Another replace would count the pod, because its mark is gone.
func TestReplaceStopsIfItsMarkIsLost(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		send := func(request *http.Request) (*http.Response, error) {
			w.Locked(func() { w.Pods["etcd-1"].Annotations = nil })
			return w.RoundTrip(request)
		}
		assert.ErrorContains(t, w.runAs(user{send: send}, "replace etcd-1 --yes").err, "etcd-1 has restarted during the check")
		w.wantNoChange()
	})
}

func TestReplaceBesideRestartingMember(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": {Cluster: oldCluster, Revision: clusterRevision, StartDelay: time.Minute}})
		text := w.fails("replace etcd-2 --yes")
		assert.Contains(t, text, "etcd-1 is restarting, so wait")
		assert.NotContains(t, text, "recover")

		w.loseQuorum()
		w.SetVolumes(map[string]volume{"etcd-0": {Cluster: oldCluster, Revision: clusterRevision}})
		assert.Contains(t, w.fails("replace etcd-2 --yes"), "kubectl etcdinit recover", "etcd-0 alone is no quorum")
	})
}

func TestProceduresWithQuotaForOneJob(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		require.NoError(t, w.runAs(user{send: w.withQuotaForOneJob()}, restoreOldSnapshot).err)
		assert.Equal(t, []string{"save c1", "save c2"}, w.EventsLike("save"))
		w.wantHealthy("c2", snapshotRevision)

		full := w.refusing("/pods", http.StatusForbidden, "exceeded quota: q")
		send := func(request *http.Request) (*http.Response, error) {
			if request.Method == http.MethodPost {
				return full(request)
			}
			return w.RoundTrip(request)
		}
		r := w.runAs(user{send: send}, "snapshot save")
		assert.ErrorContains(t, r.err, "exceeded quota")
		assert.False(t, r.wasInterrupted)
	})
}

func TestHintsKeepTheirTarget(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.fillQuota()
		assert.Contains(t, w.succeeds("status --server https://me:hunter2@other:6443"), "compact -n db --server https://other:6443")
		assert.Contains(t, w.succeeds("status --cluster fake"), "compact -n db --cluster fake")
		const identity = " --as me --as-uid 7 --as-group a --as-group b --as-user-extra k=v"
		line := "status --token hunter2" + identity
		assert.Contains(t, w.succeeds(line), "compact -n db"+identity+"\n")
		w.Change(func() { w.CronJobs[0].Name = "hourly" })
		assert.Contains(t, w.fails("restore other.db --cronjob hourly"), "kubectl etcdinit snapshot list --cronjob hourly -n db")
		w.loseQuorum()
		assert.Contains(t, w.runAs(user{killAfterWrites: 1}, "recover --cronjob hourly").text, "kubectl etcdinit cancel -n db")
	})
}

func TestVersion(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		assert.Equal(t, "kubectl etcdinit version "+version+"\n", w.succeeds("--version"))
	})
}

func TestFailedCancelPromisesNothing(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Locked(func() { w.Set.Spec.UpdateStrategy.Type = "OnDelete" })
		stuckRestore(w)
		text := w.runAs(user{send: w.failOnce(http.MethodDelete, "/pods/etcd-0")}, "cancel").text
		assert.Contains(t, text, dataUnknown)
		assert.Contains(t, text, "until you run kubectl etcdinit cancel -n db again")
		assert.Contains(t, w.succeeds("cancel"), dataRemains)
	})
}

func TestRecoverBesideCronJobWithAnotherName(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.loseQuorum()
		w.Change(func() { w.CronJobs[0].Name = "hourly" })
		text := w.fails("recover --yes")
		assert.Contains(t, text, "if the CronJob hourly belongs to this cluster, run kubectl etcdinit snapshot list --cronjob hourly")
		assert.NotContains(t, text, "start the clients")

		assert.Contains(t, w.succeeds("recover --cronjob hourly"), "start the clients")
		assert.Equal(t, []string{"save c2"}, w.EventsLike("save"))
	})
}
