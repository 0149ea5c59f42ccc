package podstate

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestClassify(t *testing.T) {
	t.Parallel()
	now := time.Now()
	ago := func(d time.Duration) meta.Time { return meta.NewTime(now.Add(-d)) }
	type change = func(*core.Pod)
	with := func(kind core.PodConditionType, status core.ConditionStatus) change {
		return func(p *core.Pod) {
			p.Status.Conditions = append(p.Status.Conditions, core.PodCondition{Type: kind, Status: status})
		}
	}
	ready, unready, containersReady := with(core.PodReady, "True"), with(core.PodReady, "False"), with(core.ContainersReady, "True")
	gate := func(p *core.Pod) { p.Spec.ReadinessGates = []core.PodReadinessGate{{ConditionType: "balancer"}} }
	age := func(d time.Duration) change { return func(p *core.Pod) { p.CreationTimestamp = ago(d) } }
	graceEnded := func(d time.Duration) change { return func(p *core.Pod) { p.DeletionTimestamp = new(ago(d)) } }
	held := func(p *core.Pod) { p.Finalizers = []string{HoldFinalizer} }
	slowProbe := func(p *core.Pod) { p.Spec.Containers[0].ReadinessProbe = &core.Probe{InitialDelaySeconds: 30} }
	inExecForm := func(p *core.Pod) {
		p.Spec.InitContainers, p.Spec.Containers[0].Command = nil, []string{"etcdinit", "exec", "--", "etcd"}
	}
	exited := func(container string, code, restarts int32) change {
		return func(p *core.Pod) {
			run := &core.ContainerStateTerminated{ExitCode: code, StartedAt: ago(time.Minute), FinishedAt: ago(time.Minute)}
			p.Status.ContainerStatuses = []core.ContainerStatus{
				{Name: container, RestartCount: restarts, LastTerminationState: core.ContainerState{Terminated: run}},
			}
		}
	}
	runningFor := func(d time.Duration) change {
		return func(p *core.Pod) {
			p.Status.ContainerStatuses[0].State.Running = &core.ContainerStateRunning{StartedAt: ago(d)}
		}
	}
	ranFor := func(d time.Duration) change {
		return func(p *core.Pod) {
			p.Status.ContainerStatuses[0].LastTerminationState.Terminated.StartedAt = ago(time.Minute + d)
		}
	}
	afterTask := func(p *core.Pod) {
		succeeded := core.ContainerState{Terminated: &core.ContainerStateTerminated{}}
		p.Status.InitContainerStatuses = []core.ContainerStatus{{Name: "etcdinit-task-inspect", State: succeeded}}
	}
	for name, test := range map[string]struct {
		changes  []change
		node     Node
		want     State
		runsEtcd bool
	}{
		"missing":               {changes: []change{func(p *core.Pod) { p.UID = "" }}, want: Missing},
		"held":                  {changes: []change{held, graceEnded(time.Hour)}, node: NodeUnreachable, want: Held},
		"held, but not deleted": {changes: []change{held, ready}, want: Ready},
		"ready":                 {changes: []change{exited("etcd", 2, 9), runningFor(time.Second), ready}, want: Ready, runsEtcd: true},
		"terminating":           {changes: []change{ready, graceEnded(killTime)}, want: Terminating},
		"terminating for long":  {changes: []change{graceEnded(time.Minute)}, want: StuckTerminating},
		"unschedulable":         {changes: []change{with(core.PodScheduled, "False"), age(0)}, want: Unschedulable},

		"dead node":               {changes: []change{exited("etcd", 0, 0), runningFor(time.Hour)}, node: NodeUnreachable, want: Unreachable},
		"dead node, evicted":      {changes: []change{graceEnded(-time.Second)}, node: NodeUnreachable, want: Unreachable},
		"dead node, had refused":  {changes: []change{exited("etcdinit", 44, 0)}, node: NodeUnreachable, want: Unreachable},
		"unread node, was ready":  {changes: []change{unready, containersReady}, want: Unreachable},
		"unread node, open gate":  {changes: []change{unready, containersReady, gate, with("balancer", "True")}, want: Unreachable},
		"unread node, shut gate":  {changes: []change{unready, containersReady, gate}, want: Waiting},
		"unread node, no verdict": {changes: []change{containersReady}, want: Waiting},
		"unread node, unready":    {changes: []change{unready}, want: Waiting},
		"the node has returned":   {changes: []change{unready, containersReady}, node: NodeResponds, want: Waiting},

		"refused":              {changes: []change{exited("etcdinit", 44, 0), age(0)}, want: Refused},
		"31, a few times":      {changes: []change{exited("etcdinit", 31, 3), age(0)}, want: Waiting},
		"31, many times":       {changes: []change{exited("etcdinit", 31, 4)}, want: KeepsFailing},
		"31, and then running": {changes: []change{exited("etcdinit", 31, 4), runningFor(time.Second)}, want: Waiting},
		"etcdinit is killed":   {changes: []change{exited("etcdinit", 137, 4)}, want: KeepsFailing},
		"too few peers":        {changes: []change{exited("etcdinit", 30, 9)}, want: Waiting},
		"directory in use":     {changes: []change{exited("etcdinit", 32, 9)}, want: Waiting},
		"peers not ready":      {changes: []change{exited("etcdinit", 34, 9)}, want: Waiting},

		"one crash":          {changes: []change{exited("etcd", 2, 1)}, want: Waiting},
		"crashing":           {changes: []change{exited("etcd", 2, 2), age(0)}, want: Crashing},
		"between crashes":    {changes: []change{exited("etcd", 2, 2), runningFor(time.Second)}, want: Crashing},
		"no longer crashing": {changes: []change{exited("etcd", 2, 2), runningFor(crashTime)}, want: Waiting, runsEtcd: true},
		"after a reboot": {
			changes: []change{exited("etcd", 255, 2), runningFor(time.Second), ranFor(time.Hour)}, want: Waiting, runsEtcd: true,
		},
		"stopped by a probe": {changes: []change{exited("etcd", 2, 9), ranFor(time.Hour)}, want: Waiting},
		"stopped cleanly":    {changes: []change{exited("etcd", 0, 9)}, want: Waiting},

		"exec, crashing":      {changes: []change{inExecForm, exited("etcd", 2, 2)}, want: Crashing},
		"exec, refused":       {changes: []change{inExecForm, exited("etcd", 42, 2)}, want: Refused},
		"exec, 31":            {changes: []change{inExecForm, exited("etcd", 31, 4)}, want: KeepsFailing},
		"exec, running":       {changes: []change{inExecForm, slowProbe, exited("etcd", 0, 0), runningFor(time.Hour)}, want: Waiting},
		"exec, ready":         {changes: []change{inExecForm, slowProbe, ready}, want: Ready, runsEtcd: true},
		"exec, without probe": {changes: []change{inExecForm, ready}, want: Ready},

		"young":                {changes: []change{age(time.Minute)}, want: Restarting},
		"refused after a task": {changes: []change{exited("etcdinit", 44, 0), afterTask}, want: Refused},
		"crashes slowly":       {changes: []change{exited("etcd", 2, 2), ranFor(crashTime)}, want: Waiting},
		"young, retrying":      {changes: []change{age(0), exited("etcdinit", 42, 1), runningFor(0)}, want: Waiting},
		"young, failed once":   {changes: []change{age(0), exited("etcdinit", 31, 0)}, want: Waiting},
		"delayed by etcdinit":  {changes: []change{age(restartTime + connectionWait)}, want: Restarting},
		"no longer young":      {changes: []change{age(restartTime + recordWait + connectionWait)}, want: Waiting},
		"a slow probe":         {changes: []change{age(restartTime + recordWait + connectionWait), slowProbe}, want: Restarting},
	} {
		p := &core.Pod{UID: "1", CreationTimestamp: ago(time.Hour), Spec: core.PodSpec{
			InitContainers: []core.Container{{Name: "etcdinit", Args: []string{"init"}}}, Containers: []core.Container{{Name: "etcd"}},
		}}
		for _, apply := range test.changes {
			apply(p)
		}
		state := Classify(p, test.node, now)
		assert.Equal(t, test.want, state, name)
		assert.Equal(t, test.runsEtcd, RunsEtcd(p, state), name)
	}
}

func TestHasLongBeenUnschedulable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := &core.Pod{UID: "1", CreationTimestamp: meta.Now()}
		p.Status.Conditions = []core.PodCondition{{Type: core.PodScheduled, Status: core.ConditionFalse}}
		time.Sleep(provisioningTime)
		assert.False(t, HasLongBeenUnschedulable(p))
		time.Sleep(time.Second)
		assert.True(t, HasLongBeenUnschedulable(p))
		p.DeletionTimestamp = new(meta.Now())
		assert.False(t, HasLongBeenUnschedulable(p), "its successor may find a node")
	})
}

func TestNeedsCancel(t *testing.T) {
	t.Parallel()
	p := &core.Pod{UID: "1"}
	assert.False(t, NeedsCancel(p))
	p.Spec.InitContainers = []core.Container{{Name: "etcdinit-task-restore"}}
	assert.True(t, NeedsCancel(p))
	p.Status.Conditions = []core.PodCondition{{Type: core.PodReady, Status: core.ConditionTrue}}
	assert.False(t, NeedsCancel(p), "the rollout restarts it")
	p.DeletionTimestamp = new(meta.Now())
	assert.False(t, NeedsCancel(p))
	p.Finalizers = []string{HoldFinalizer}
	assert.True(t, NeedsCancel(p))
}

func TestStartupProbeDelaysReadiness(t *testing.T) {
	t.Parallel()
	etcd := core.Container{Command: []string{"etcdinit", "exec", "--", "etcd"}, StartupProbe: &core.Probe{InitialDelaySeconds: 30}}
	assert.Equal(t, 30*time.Second, readinessDelay(&core.Pod{Spec: core.PodSpec{Containers: []core.Container{etcd}}}))
}

// With exec, etcdinit waits for the pod's DNS record, and then for a member's answer, in etcd's own container.
func TestAwaitsProbeAllowsForTheWaitOfExec(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		running := core.ContainerState{Running: &core.ContainerStateRunning{StartedAt: meta.Now()}}
		p := &core.Pod{
			UID:    "1",
			Spec:   core.PodSpec{Containers: []core.Container{{Name: "etcd", Command: []string{"etcdinit", "exec", "--", "etcd"}}}},
			Status: core.PodStatus{ContainerStatuses: []core.ContainerStatus{{Name: "etcd", State: running}}},
		}
		time.Sleep(recordWait + answerWait + ProbeTime - time.Second)
		assert.True(t, AwaitsProbe(p))
		time.Sleep(time.Second)
		assert.False(t, AwaitsProbe(p))
	})
}

func TestLacksSandboxWithoutTheCondition(t *testing.T) {
	t.Parallel()
	p := &core.Pod{Status: core.PodStatus{Phase: core.PodPending}}
	p.UID = "uid"
	assert.False(t, LacksSandbox(p, time.Now()), "it has no node")
	p.Spec.NodeName = "node"
	assert.True(t, LacksSandbox(p, time.Now()))
	p.Status.PodIP = "192.0.2.1"
	assert.False(t, LacksSandbox(p, time.Now()))
}

func TestLacksSandboxCountsFromScheduling(t *testing.T) {
	t.Parallel()
	now := time.Now()
	p := &core.Pod{UID: "1", CreationTimestamp: meta.NewTime(now.Add(-time.Hour))}
	p.Status = core.PodStatus{Phase: core.PodPending, Conditions: []core.PodCondition{
		{Type: core.PodScheduled, Status: core.ConditionTrue, LastTransitionTime: meta.NewTime(now)},
		{Type: core.PodReadyToStartContainers, Status: core.ConditionFalse},
	}}
	assert.False(t, LacksSandbox(p, now), "it has only just got a node")
	assert.True(t, LacksSandbox(p, now.Add(time.Minute)))
}
