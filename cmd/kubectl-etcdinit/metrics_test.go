package main

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	core "k8s.io/api/core/v1"
)

const (
	quotaIsFull    = `The quota is full, so writes fail with "database space exceeded".`
	compactCommand = "kubectl etcdinit defrag --compact -n db"
)

func (w *world) fillQuota() { w.Change(func() { w.IsQuotaFull = true }) }

// addDefragCronJob adds the suspended CronJob of the chart.
func addDefragCronJob(w *world) {
	defrag := *w.CronJobs[0].DeepCopy()
	defrag.Name, defrag.UID, defrag.Spec.Suspend = "etcd-defrag", "uid-defrag", new(true)
	defrag.Spec.JobTemplate.Spec.Template.Spec.Containers[0].Args = []string{"defrag"}
	w.CronJobs = append(w.CronJobs, defrag)
}

func TestStatusOfHealthyCluster(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		assert.Contains(t, w.succeeds("status"),
			"The CronJob etcd-backup has not completed a run yet. To see which snapshots exist:\n  kubectl etcdinit snapshot list -n db\n")
		w.Locked(func() { addDefragCronJob(w) })
		w.Locked(w.RunBackup)
		time.Sleep(23 * time.Minute)
		r := w.runAs(user{killAfterWrites: 1}, "status")
		assert.False(t, r.wasInterrupted, "status must only read")
		assert.Equal(t, `StatefulSet etcd in the namespace db, context production

etcd-0  ready  leader    etcd 3.6.0  database 100 MiB of 2 GiB (4%)  60 MiB in use  on node-etcd-0
etcd-1  ready  follower  etcd 3.6.0  database 100 MiB of 2 GiB (4%)  60 MiB in use  on node-etcd-1
etcd-2  ready  follower  etcd 3.6.0  database 100 MiB of 2 GiB (4%)  60 MiB in use  on node-etcd-2

The CronJob etcd-backup saved its last snapshot 23m ago, at 2000-01-01T00:00:30Z.

All pods are ready.
`, r.text)
	})
}

func TestStatusShowsEachRole(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Change(func() { w.Volumes["etcd-2"].IsLearner = true })
		assert.Regexp(t, `etcd-2 .* learner  `, w.succeeds("status"))
		w.loseQuorum()
		assert.Regexp(t, `etcd-0 .* no leader  `, w.succeeds("status"))
	})
}

func TestStatusCallsNoLearnerAFollower(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"3.4.37", "3.5.21"} {
		inWorld(t, func(t *testing.T, w *world) {
			w.Change(func() { w.EtcdVersion, w.Volumes["etcd-2"].IsLearner = version, true })
			text := w.succeeds("status")
			assert.Contains(t, text, "etcd-0  ready  leader  etcd "+version)
			assert.Regexp(t, `etcd-2 .* etcd `+version, text)
			assert.NotContains(t, text, "follower")
		})
	}
}

func TestPrintedCommandFreesTheQuota(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		setUp func(*world)
		jobs  int
	}{
		"a suspended CronJob": {setUp: addDefragCronJob, jobs: 1},
		"no defrag CronJob":   {setUp: keepHealthy},
		"no CronJob at all":   {setUp: func(w *world) { w.CronJobs = nil }},
		"a probe of /health":  {setUp: func(w *world) { w.ProbesNeedSpace = true }},
		"a member is down":    {setUp: func(w *world) { w.Volumes["etcd-0"].CrashesEtcd = true }},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.Locked(func() { test.setUp(w) })
				w.fillQuota()
				text := w.succeeds("status")
				assert.Contains(t, text, "database 2 GiB of 2 GiB (99%)")
				assert.Contains(t, text, quotaIsFull)
				assert.Contains(t, text, compactCommand)
				assert.NotRegexp(t, `etcdinit (restore|recover)`, text)

				w.succeeds(strings.TrimPrefix(compactCommand, "kubectl etcdinit "))
				assert.NotContains(t, w.succeeds("status"), "quota")
				w.Locked(func() { assert.Len(t, w.JobArgs, test.jobs) })
				w.wantNoChange()
			})
		})
	}
}

func TestDefragLeavesItsCronJobSuspended(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Locked(func() { addDefragCronJob(w) })
		var writes []string
		recording := func(request *http.Request) (*http.Response, error) {
			if request.Method != http.MethodGet && !strings.HasSuffix(request.URL.Path, "/selfsubjectaccessreviews") {
				writes = append(writes, request.Method+" "+request.URL.Path)
			}
			return w.RoundTrip(request)
		}
		assert.NoError(t, w.runAs(user{send: recording}, "defrag").err)
		assert.Regexp(t, `^POST \S+/pods, DELETE \S+/pods/etcd-defrag-\S+$`, strings.Join(writes, ", "))
	})
}

func TestDefragWithoutCronJobExplainsItsLimits(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		assert.Contains(t, w.fails("defrag --cronjob other"), "no CronJob was found with the name other")
		w.Locked(func() { w.RootPasswordDiffers = true })
		assert.Contains(t, w.fails("defrag"), "hint: if the members lack root's credentials, add a defrag CronJob")

		w.Change(func() { w.Set.Spec.Template.Spec.InitContainers[0].VolumeMounts[0].SubPath = "etcd" })
		w.fillQuota()
		text := w.succeeds("status")
		assert.Contains(t, text, quotaIsFull+"\nThe command defrag cannot run yet: no CronJob was found with the name etcd-defrag.")
		assert.NotContains(t, text, compactCommand)
		assert.Contains(t, w.fails("defrag"), "hint: add one; with the chart, set defrag.enabled=true")
	})
}

func TestFullQuotaWithoutQuorumIsNoReasonToDefrag(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.fillQuota()
		w.loseQuorum()
		text := w.succeeds("status")
		assert.Contains(t, text, "kubectl etcdinit recover")
		assert.NotContains(t, text, compactCommand)
	})
}

// dropping returns a connection on which the requests whose path contains part get no answer.
func (w *world) dropping(part string) roundTripper {
	return func(request *http.Request) (*http.Response, error) {
		if strings.Contains(request.URL.Path, part) {
			<-request.Context().Done()
		}
		return w.RoundTrip(request)
	}
}

func TestStatusWithoutMetrics(t *testing.T) {
	t.Parallel()
	for cause, setUp := range map[string]func(*world, *user){
		"you lack the permission get pods/proxy": func(w *world, _ *user) { w.Denied = []string{"get pods/proxy"} },
		"port 2381 did not answer in time":       func(w *world, u *user) { u.send = w.dropping("/proxy/") },
		"connection refused": func(w *world, u *user) {
			u.send = w.refusing("/proxy/", http.StatusServiceUnavailable, "connection refused")
		},
		"etcd's container has no port named metrics, and no HTTP probe": func(w *world, _ *user) {
			for _, p := range w.Pods {
				p.Spec.Containers[0].Ports = []core.ContainerPort{{Name: "client", ContainerPort: 2379}}
			}
		},
	} {
		t.Run(cause, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				var u user
				w.Locked(w.RunBackup)
				w.Locked(func() { setUp(w, &u) })
				began := time.Now()
				r := w.runAs(u, "status")
				assert.NoError(t, r.err)
				assert.Less(t, time.Since(began), time.Second, "by the simulated clock")
				assert.Contains(t, r.text, "etcd-1  ready  on node-etcd-1\netcd-2  ready  on node-etcd-2\n")
				assert.Contains(t, r.text, "All pods are ready.\nCannot read etcd's metrics and alarms: "+cause+".\nIf writes fail")
				assert.NotRegexp(t, `Warning|kubectl etcdinit`, r.text)
			})
		})
	}
}

// The metrics get as long as the other requests take, and no longer.
func TestMetricsDoNotDelayStatusOnSlowConnection(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		timeStatus := func(send roundTripper) (string, time.Duration) {
			began := time.Now()
			return w.runAs(user{send: func(request *http.Request) (*http.Response, error) {
				time.Sleep(time.Second)
				return send(request)
			}}, "status").text, time.Since(began)
		}
		text, withMetrics := timeStatus(w.RoundTrip)
		assert.Contains(t, text, "etcd-2  ready  follower")
		text, withFirewall := timeStatus(w.dropping("etcd-2:2381"))
		assert.Contains(t, text, "etcd-2  ready  cannot read its metrics: port 2381 did not answer in time\n        on node-etcd-2\n")
		assert.Equal(t, withMetrics, withFirewall, "by the simulated clock")
	})
}
