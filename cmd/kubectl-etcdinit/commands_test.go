package main

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/backup"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

func TestNothingChangesWithoutConfirmation(t *testing.T) {
	t.Parallel()
	for line, setUp := range map[string]func(*world){
		"restore " + oldSnapshot: keepHealthy, "replace etcd-1": keepHealthy, "recover": (*world).loseQuorum,
	} {
		inWorld(t, func(t *testing.T, w *world) {
			setUp(w)
			assert.ErrorContains(t, w.runAs(user{noTerminal: true, answers: []string{"yes"}}, line).err, "not a terminal")
			w.wantNoChange()
			assert.NoError(t, w.runAs(user{noTerminal: true}, line+" --yes").err)
		})
	}
}

func TestSelectingTheStatefulSet(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		unrelated := apps.StatefulSet{}
		unrelated.Spec.Template.Spec.InitContainers = []core.Container{{Name: "setup", Image: "terraform", Args: []string{"init"}}}
		w.Change(func() { w.OtherSets = []apps.StatefulSet{unrelated} })
		assert.Contains(t, w.succeeds("status"), "StatefulSet etcd in the namespace db, context production")
		assert.Contains(t, w.fails("replace etcd-1 --yes --context staging"), "namespaces/elsewhere/")
		assert.Contains(t, w.fails("replace etcd-1 --yes -n other"), "namespaces/other/")
		w.Locked(func() { w.IsQuotaFull = true })
		assert.Contains(t, w.succeeds("--context=staging status -n db"), "kubectl etcdinit defrag --compact -n db --context staging")
		assert.Contains(t, w.fails("replace other-1 --yes"), "is not a pod of the StatefulSet etcd")
		assert.Contains(t, w.fails("snapshot safe"), "unknown command")

		second := *w.Set.DeepCopy()
		second.Name = "events"
		w.Change(func() { w.OtherSets = append(w.OtherSets, second) })
		assert.Contains(t, w.fails(restoreOldSnapshot), "several StatefulSets in the namespace db run etcdinit: etcd, events")
		w.succeeds("status --statefulset etcd")
		w.wantNoChange()
	})
}

func TestPermissionsAreCheckedFirst(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Change(func() { w.Denied = []string{"patch pods/ephemeralcontainers", "delete pods"} })
		for _, line := range []string{restoreOldSnapshot, "recover --yes", "replace etcd-1 --yes"} {
			assert.Contains(t, w.fails(line), "\n  delete pods\n  patch pods/ephemeralcontainers\n")
		}
		w.wantNoChange()
		assert.Empty(t, w.JobArgs)
	})
}

func TestUnsupportedStatefulSets(t *testing.T) {
	t.Parallel()
	own := func(s *apps.StatefulSetSpec) *core.Container { return &s.Template.Spec.InitContainers[0] }
	for want, change := range map[string]func(*apps.StatefulSetSpec){
		"podManagementPolicy: Parallel": func(s *apps.StatefulSetSpec) { s.PodManagementPolicy = apps.OrderedReadyPodManagement },
		"partition: 0":                  func(s *apps.StatefulSetSpec) { s.UpdateStrategy.RollingUpdate = nil },
		"deleted pods return":           func(s *apps.StatefulSetSpec) { s.UpdateStrategy.RollingUpdate.Partition = new(int32(1)) },
		"no replicas":                   func(s *apps.StatefulSetSpec) { s.Replicas = new(int32(0)) },
		"a restart could delete":        func(s *apps.StatefulSetSpec) { own(s).Args = append(own(s).Args, "--data-dir", "/database") },
		"its own request":               func(s *apps.StatefulSetSpec) { podspec.SetSetting(own(s), "restore-in-place-snapshot", "/a.db") },
		"runs a recovery": func(s *apps.StatefulSetSpec) {
			rescue := core.Container{Name: "recovery", Command: []string{"/recovery/etcdinit", "rescue"}}
			s.Template.Spec.InitContainers = append(s.Template.Spec.InitContainers, rescue)
		},
		"needs a readiness probe": func(s *apps.StatefulSetSpec) {
			s.Template.Spec.InitContainers = nil
			s.Template.Spec.Containers[0].Command = []string{"etcdinit", "exec", "--", "etcd"}
		},
		"if a shell script starts etcdinit": func(s *apps.StatefulSetSpec) { own(s).Command = []string{"sh", "-c"} },
	} {
		t.Run(want, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.Locked(func() { change(&w.Set.Spec) })
				assert.Contains(t, w.fails(restoreOldSnapshot), want)
				assert.Contains(t, w.fails("recover --yes"), want)
				w.wantNoChange()
			})
		})
	}
	inWorld(t, func(t *testing.T, w *world) {
		w.Locked(func() { own(&w.Set.Spec).VolumeMounts[0].SubPath = "etcd" })
		assert.Contains(t, w.fails("replace etcd-1 --yes"), "/data is mounted with subPath")
	})
}

func TestStatus(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": damagedVolume})
		text := w.succeeds("status")
		assert.Contains(t, text, "etcd-1  etcdinit exited with status 44: refused: damaged")
		assert.Contains(t, text, "kubectl etcdinit replace etcd-1 -n db")

		w.SetVolumes(map[string]volume{"etcd-2": cordonedVolume})
		text = w.succeeds("status")
		assert.Contains(t, text, "etcd-2  the pod cannot be scheduled: 0/3 nodes are available")
		assert.Contains(t, text, "kubectl etcdinit recover -n db")
		assert.False(t, w.runAs(user{killAfterWrites: 1}, "status").wasInterrupted, "status must only read")

		w.fails("recover --yes")
		assert.Contains(t, w.succeeds("status"), "A recovery is unfinished.")
	})
}

func TestJobCommands(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Change(func() {
			defrag := *w.CronJobs[0].DeepCopy()
			defrag.Name = "shortened-1a2b3c-defrag"
			defrag.Spec.JobTemplate.Spec.Template.Labels = map[string]string{backup.ClientLabel: "etcd"}
			defrag.Spec.JobTemplate.Spec.Template.Spec.Containers[0].Args = []string{"defrag", "--min-free=1GiB"}
			w.CronJobs = append(w.CronJobs, defrag)
		})
		saveArgs := w.CronJobs[0].Spec.JobTemplate.Spec.Template.Spec.Containers[0].Args
		for line, want := range map[string][]string{
			"snapshot save":   slices.Concat(saveArgs, []string{"--keep=2147483647", "--min-age=0s"}),
			"snapshot list":   {"snapshot", "list", "/backup/"},
			"snapshot status": {"snapshot", "status", "/backup/", "--log-level=warn", "--skip-hash-check=false"},
			"snapshot status --skip-hash-check " + oldSnapshot: {
				"snapshot", "status", "/backup/" + oldSnapshot, "--log-level=warn", "--skip-hash-check=true",
			},
			"defrag --compact": {"defrag", "--min-free=1GiB", "--compact"},
		} {
			w.succeeds(line)
			assert.Equal(t, append(want, "--log-format=console"), w.JobArgs[len(w.JobArgs)-1])
		}
		w.Locked(func() { assert.Len(t, w.Pods, 3, "the jobs' pods are deleted") })
		assert.Contains(t, w.fails("snapshot save --cronjob other"), "no CronJob was found with the name other")
		assert.Contains(t, w.fails("snapshot status https://user:hunter2@example.org/a.db"), "no such snapshot")
		w.loseQuorum()
		assert.Contains(t, w.fails("snapshot save"), "exited with status 34")
	})
}
