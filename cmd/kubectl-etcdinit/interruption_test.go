package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/simulation"
)

// killAtEachWrite kills a command after each of its changing requests in turn, and calls check some time later.
func killAtEachWrite(t *testing.T, setUp func(*world), line string, check func(*testing.T, *world), answers ...string) {
	t.Helper()
	for i, pause := range []time.Duration{0, 7 * time.Second, 20 * time.Second} {
		wasKilled := true
		for writes := 1 + 2*i%stride(); wasKilled; writes += stride() {
			wasKilled = false
			t.Run(fmt.Sprintf("%s after write %d", pause, writes), func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					setUp(w)
					r := w.runAs(user{killAfterWrites: writes, answers: answers}, line)
					if wasKilled = r.wasInterrupted; !wasKilled {
						require.NoError(t, r.err)
						require.Greater(t, writes, 1)
						return
					}
					time.Sleep(pause)
					check(t, w)
				})
			})
		}
	}
}

func keepHealthy(*world) {}

// loseAllVolumes empties the volumes of members that wait for a manual restore.
func loseAllVolumes(w *world) {
	w.Locked(func() { w.AwaitsManualRestore = true })
	w.SetVolumes(map[string]volume{"etcd-0": {}, "etcd-1": {}, "etcd-2": {}})
}

// A repeated command finishes the procedure, and keeps what clients have written to the new cluster.
func TestRepeatAfterKill(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name     string
		setUp    func(*world)
		line     string
		revision int64
	}{
		{name: "restore in place", setUp: keepHealthy, line: "restore --yes " + oldSnapshot, revision: snapshotRevision},
		{name: "restore to empty volumes", setUp: loseAllVolumes, line: "restore --yes " + oldSnapshot, revision: snapshotRevision},
		{name: "recover", setUp: (*world).loseQuorum, line: "recover --yes", revision: clusterRevision},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			killAtEachWrite(t, test.setUp, test.line, func(t *testing.T, w *world) {
				want := test.revision
				if cluster, revision := w.Write(); cluster == "c2" {
					want = revision
				}
				var hadRemovedTask bool
				w.Locked(func() { hadRemovedTask = slices.Contains(w.Events, "template: ") })
				r := w.run(test.line)
				if !hadRemovedTask { // Otherwise the procedure is over, and the command may refuse to begin another.
					assert.NoError(t, r.err)
					assert.NotContains(t, r.text, "Cannot compare")
				}
				w.wantHealthy("c2", want)
				assert.Contains(t, w.EventsLike("save"), "save c2")
				assert.Empty(t, w.EventsLike("delete PVC", "bootstrap"))
			})
		})
	}
}

func TestRepeatReplaceAfterKill(t *testing.T) {
	t.Parallel()
	damage := func(w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": {Cluster: oldCluster, IsDamaged: true}})
	}
	killAtEachWrite(t, damage, "replace etcd-1 --yes", func(t *testing.T, w *world) {
		_, revision := w.Write()
		w.succeeds("replace etcd-1 --yes")
		w.wantHealthy(oldCluster, revision)
		assert.Empty(t, w.EventsLike("template", "delete etcd-0", "delete etcd-2"))
	})
}

// After cancel, the old cluster has all its writes, unless cancel says that it came too late or that a member has committed.
func TestCancelAfterKill(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		setUp func(*world)
		line  string
	}{
		"restore": {setUp: keepHealthy, line: "restore --yes " + oldSnapshot},
		"recover": {setUp: (*world).loseQuorum, line: "recover --yes"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			killAtEachWrite(t, test.setUp, test.line, func(t *testing.T, w *world) {
				var hadTask bool
				w.Locked(func() { hadTask = podspec.TaskOf(&w.Set.Spec.Template.Spec).Exists() })
				text := w.cancels("cancel --yes")
				time.Sleep(time.Minute)
				w.wantOriginalSpec()
				assert.Empty(t, w.EventsLike("delete PVC", "bootstrap"))
				hasNewCluster := len(w.EventsLike("new cluster")) > 0
				w.Locked(func() {
					assert.True(t, w.AllPods(func(p *simulation.Pod) bool { return !podstate.NeedsCancel(p.Pod) }))
					if !hasNewCluster {
						assert.EqualValues(t, clusterRevision, w.RevisionOf(oldCluster))
						assert.NotContains(t, text, "too late")
						// If most members commit while cancel waits for a terminating pod, no quorum can report the cluster's ID.
						isUnknown := w.ServingCluster() == "" && strings.Count(text, "refused: rebirth-unfinished") >= 2 &&
							strings.Contains(text, "Cannot check whether the members had already replaced their data")
						assert.Equal(t, hadTask, strings.Contains(text, dataRemains) || isUnknown)
					} else if hadTask {
						assert.Contains(t, text, "too late")
					}
				})
			})
		})
	}
}

func TestInterruptionSaysHowToContinue(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		text := w.runAs(user{killAfterWrites: 1}, "restore --yes "+oldSnapshot).text
		assert.Contains(t, text, "hint: to finish, run the same command again")
		assert.Contains(t, text, "hint: to give up, run kubectl etcdinit cancel -n db")
	})
}
