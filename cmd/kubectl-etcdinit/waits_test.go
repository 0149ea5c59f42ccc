package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Each wait meets a pod in each state. It must end, or say what the operator can do, and must never delete a volume by itself.
func TestEveryWaitInEveryState(t *testing.T) {
	t.Parallel()
	restart := func(w *world, pod string) {
		if p := w.Pods[pod]; p != nil {
			w.DeletePod(p)
		}
	}
	failWith := func(status int32) func(*world, string) {
		return func(w *world, pod string) {
			w.Volumes[pod].FailsWith = status
			restart(w, pod)
		}
	}
	states := map[string]struct {
		enter func(w *world, pod string)
		// advice is what a wait that goes on must print. It is "" if every wait must end.
		advice string
	}{
		"restarting": {enter: restart},
		"refused":    {enter: failWith(44)},
		"failing":    {enter: failWith(31)},
		"killed":     {enter: failWith(137)},
		"crashing": {enter: func(w *world, pod string) {
			w.Volumes[pod].CrashesEtcd, w.NewMembersCrash = true, true
		}},
		"unreachable": {enter: (*world).StopNode, advice: "--force"},
		"unschedulable": {advice: "which is alive, but cordoned", enter: func(w *world, pod string) {
			w.Volumes[pod].HasNoNode = true
			restart(w, pod)
		}},
		"stuck terminating": {advice: "--force", enter: func(w *world, pod string) {
			w.Pods[pod].Finalizers = []string{"example.org/other"}
			restart(w, pod)
		}},
		"missing": {advice: "kubectl describe statefulset etcd", enter: func(w *world, pod string) {
			w.RejectedPod = pod
			restart(w, pod)
		}},
		"waiting": {advice: "kubectl describe pod", enter: func(w *world, pod string) {
			w.Volumes[pod].StartDelay = 24 * time.Hour
			restart(w, pod)
		}},
	}
	for _, wait := range []struct {
		name, line string
		setUp      func(*world)
		// pod enters the state at the event.
		pod, event string
	}{
		{name: "the last pod's check", line: restoreOldSnapshot, setUp: keepHealthy, pod: "etcd-2", event: "template: restore"},
		{name: "the restore", line: restoreOldSnapshot, setUp: keepHealthy, pod: "etcd-1", event: "delete etcd-0"},
		{name: "the new cluster", line: restoreOldSnapshot, setUp: keepHealthy, pod: "etcd-1", event: "new cluster"},
		{name: "minReadySeconds", line: restoreOldSnapshot, setUp: keepHealthy, pod: "etcd-1", event: "save c2"},
		{name: "the dry run", line: "recover --yes", setUp: (*world).loseQuorum, pod: "etcd-0", event: "template: recover"},
		{name: "the survivor", line: "cancel --yes", setUp: stuckRestore, pod: "etcd-0", event: "template: "},
		{name: "the new member", line: "replace --yes etcd-1", setUp: keepHealthy, pod: "etcd-1", event: "create etcd-1"},
		{name: "the learner", line: "replace --yes etcd-1", setUp: keepHealthy, pod: "etcd-1", event: "etcd-1 joins"},
	} {
		for name, state := range states {
			t.Run(wait.name+"/"+name, func(t *testing.T) {
				sampleByName(t)
				t.Parallel()
				inWorld(t, func(t *testing.T, w *world) {
					wait.setUp(w)
					w.OnEvent(wait.event, func() {
						if name == "unreachable" {
							w.Pods[wait.pod].Spec.NodeName = w.NodeOf(wait.pod)
						}
						state.enter(w, wait.pod)
					})
					r := w.runAs(user{patience: 5 * time.Minute}, wait.line)
					require.NotEmpty(t, w.EventsLike(wait.event))
					switch {
					case r.wasInterrupted:
						require.NotEmpty(t, state.advice, "the wait must end")
						assert.Contains(t, r.text, state.advice)
					case name == "restarting":
						assert.NoError(t, r.err)
					case r.err != nil:
						assert.Contains(t, r.err.Error(), "\nhint: ")
						if state.advice == "" && !strings.HasPrefix(wait.line, "replace") {
							assert.Equal(t, name != "killed", strings.Contains(r.err.Error(), "etcdinit replace"))
						}
					}
					if wait.name == "the survivor" && name == "unschedulable" {
						assert.Contains(t, r.text, "To go on without it")
					}
					if wait.name == "the new member" && name != "restarting" && name != "crashing" {
						assert.NotContains(t, r.text, "Adding etcd-1")
					}
					assert.Empty(t, w.EventsLike("bootstrap", "delete PVC data-etcd-0", "delete PVC data-etcd-2"))
					assert.Equal(t, strings.HasPrefix(wait.line, "replace"), len(w.EventsLike("delete PVC")) > 0)
				})
			})
		}
	}
}
