package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

//// podstate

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
	held := func(p *core.Pod) { p.Finalizers = []string{holdFinalizer} }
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
	afterLongRun := func(p *core.Pod) {
		p.Status.ContainerStatuses[0].LastTerminationState.Terminated.StartedAt = ago(time.Hour)
	}
	for name, test := range map[string]struct {
		changes  []change
		node     nodeState
		want     podState
		runsEtcd bool
	}{
		"missing":               {changes: []change{func(p *core.Pod) { p.UID = "" }}, want: podMissing},
		"held":                  {changes: []change{held, graceEnded(time.Hour)}, node: nodeUnreachable, want: podHeld},
		"held, but not deleted": {changes: []change{held, ready}, want: podReady},
		"ready":                 {changes: []change{exited("etcd", 2, 9), runningFor(time.Second), ready}, want: podReady, runsEtcd: true},
		"terminating":           {changes: []change{ready, graceEnded(killTime)}, want: podTerminating},
		"terminating for long":  {changes: []change{graceEnded(time.Minute)}, want: podStuckTerminating},
		"unschedulable":         {changes: []change{with(core.PodScheduled, "False"), age(0)}, want: podUnschedulable},

		"dead node":               {changes: []change{exited("etcd", 0, 0), runningFor(time.Hour)}, node: nodeUnreachable, want: podUnreachable},
		"dead node, evicted":      {changes: []change{graceEnded(-time.Second)}, node: nodeUnreachable, want: podUnreachable},
		"dead node, had refused":  {changes: []change{exited("etcdinit", 44, 0)}, node: nodeUnreachable, want: podUnreachable},
		"unread node, was ready":  {changes: []change{unready, containersReady}, want: podUnreachable},
		"unread node, open gate":  {changes: []change{unready, containersReady, gate, with("balancer", "True")}, want: podUnreachable},
		"unread node, shut gate":  {changes: []change{unready, containersReady, gate}, want: podWaiting},
		"unread node, no verdict": {changes: []change{containersReady}, want: podWaiting},
		"unread node, unready":    {changes: []change{unready}, want: podWaiting},
		"the node has returned":   {changes: []change{unready, containersReady}, node: nodeResponds, want: podWaiting},

		"refused":              {changes: []change{exited("etcdinit", 44, 0), age(0)}, want: podRefused},
		"31, a few times":      {changes: []change{exited("etcdinit", 31, 3), age(0)}, want: podWaiting},
		"31, many times":       {changes: []change{exited("etcdinit", 31, 4)}, want: podKeepsFailing},
		"31, and then running": {changes: []change{exited("etcdinit", 31, 4), runningFor(time.Second)}, want: podWaiting},
		"etcdinit is killed":   {changes: []change{exited("etcdinit", 137, 4)}, want: podKeepsFailing},
		"too few peers":        {changes: []change{exited("etcdinit", 30, 9)}, want: podWaiting},
		"directory in use":     {changes: []change{exited("etcdinit", 32, 9)}, want: podWaiting},
		"peers not ready":      {changes: []change{exited("etcdinit", 34, 9)}, want: podWaiting},

		"one crash":          {changes: []change{exited("etcd", 2, 1)}, want: podWaiting},
		"crashing":           {changes: []change{exited("etcd", 2, 2), age(0)}, want: podCrashing},
		"between crashes":    {changes: []change{exited("etcd", 2, 2), runningFor(time.Second)}, want: podCrashing},
		"no longer crashing": {changes: []change{exited("etcd", 2, 2), runningFor(crashTime)}, want: podWaiting, runsEtcd: true},
		"after a reboot": {
			changes: []change{exited("etcd", 255, 2), runningFor(time.Second), afterLongRun}, want: podWaiting, runsEtcd: true,
		},
		"stopped by a probe": {changes: []change{exited("etcd", 2, 9), afterLongRun}, want: podWaiting},
		"stopped cleanly":    {changes: []change{exited("etcd", 0, 9)}, want: podWaiting},

		"exec, crashing":      {changes: []change{inExecForm, exited("etcd", 2, 2)}, want: podCrashing},
		"exec, refused":       {changes: []change{inExecForm, exited("etcd", 42, 2)}, want: podRefused},
		"exec, 31":            {changes: []change{inExecForm, exited("etcd", 31, 4)}, want: podKeepsFailing},
		"exec, running":       {changes: []change{inExecForm, slowProbe, exited("etcd", 0, 0), runningFor(time.Hour)}, want: podWaiting},
		"exec, ready":         {changes: []change{inExecForm, slowProbe, ready}, want: podReady, runsEtcd: true},
		"exec, without probe": {changes: []change{inExecForm, ready}, want: podReady},

		"young":              {changes: []change{age(time.Minute)}, want: podRestarting},
		"young, retrying":    {changes: []change{age(0), exited("etcdinit", 42, 1), runningFor(0)}, want: podWaiting},
		"young, failed once": {changes: []change{age(0), exited("etcdinit", 31, 0)}, want: podWaiting},
		"no longer young":    {changes: []change{age(restartTime)}, want: podWaiting},
		"a slow probe":       {changes: []change{age(restartTime), slowProbe}, want: podRestarting},
	} {
		p := &core.Pod{ObjectMeta: meta.ObjectMeta{UID: "1", CreationTimestamp: ago(time.Hour)}, Spec: core.PodSpec{
			InitContainers: []core.Container{{Name: "etcdinit", Args: []string{"init"}}}, Containers: []core.Container{{Name: "etcd"}},
		}}
		for _, apply := range test.changes {
			apply(p)
		}
		state := classify(p, test.node, now)
		assert.Equal(t, test.want, state, name)
		assert.Equal(t, test.runsEtcd, runsEtcd(p, state), name)
	}
}

//// status

func TestNextSteps(t *testing.T) {
	t.Parallel()
	kinds := map[string]podFacts{
		"ready": {state: podReady}, "restarting": {state: podRestarting}, "terminating": {state: podTerminating},
		"missing": {state: podMissing}, "refused": {state: podRefused}, "crashing": {state: podCrashing, hasStartedEtcd: true},
		"dead": {state: podUnreachable, hasStartedEtcd: true}, "waiting": {state: podWaiting},
		"unready":   {state: podWaiting, hasStartedEtcd: true},
		"committed": {state: podRefused, hasCommitted: true}, "held": {state: podHeld, needsCancel: true},
	}
	suggested := func(unfinished task, states string) string {
		var pods []podFacts
		for i, kind := range strings.Fields(states) {
			require.Contains(t, kinds, kind)
			p := kinds[kind]
			p.name = string(rune('a' + i))
			pods = append(pods, p)
		}
		var commands []string
		nextSteps(unfinished, pods, func(words ...string) string {
			commands = append(commands, strings.Join(words, " "))
			return ""
		})
		return strings.Join(commands, ", ")
	}
	for states, want := range map[string]string{
		"":                                     "",
		"ready ready ready":                    "restore",
		"ready ready restarting":               "status",
		"ready ready terminating":              "status",
		"ready ready missing":                  "",
		"restarting":                           "status",
		"restarting restarting restarting":     "status",
		"unready restarting refused":           "status",
		"ready ready refused":                  "replace c",
		"ready ready unready":                  "replace c",
		"ready ready ready restarting unready": "replace e",
		"ready dead ready":                     "replace b",
		"ready ready ready refused committed":  "replace e",
		"ready ready refused refused":          "recover, restore",
		"unready unready unready":              "recover, restore",
		"unready unready restarting dead dead": "status",
		"unready restarting crashing dead":     "recover, restore",
		"restarting waiting waiting":           "recover, restore",
		"refused missing missing":              "recover, restore",
		"unready committed refused":            "restore, recover",
		"unready held restarting":              "cancel",
	} {
		assert.Equal(t, want, suggested(task{}, states), states)
	}
	assert.Equal(t, "recover, cancel", suggested(task{container: recoverContainer}, "ready ready restarting"))
}

//// replace

func TestPlanReplacement(t *testing.T) {
	t.Parallel()
	valid := disk{Kind: diskValid, ClusterID: "c1", MemberID: "m1"}
	learner := member{Role: "learner", ID: "m1"}
	const joins, yes, name = "joins", "asks for yes", "asks for the name"
	for title, test := range map[string]struct {
		disk                     disk
		own                      member
		failure                  int32
		isUnbound, isTerminating bool
		want                     string
		mayBeUsable              bool
	}{
		"intact":                         {disk: valid, want: yes, mayBeUsable: true},
		"in use":                         {disk: disk{Kind: diskInUse}, want: yes, mayBeUsable: true},
		"intact, terminating":            {disk: valid, isTerminating: true, want: yes},
		"damaged":                        {disk: disk{Kind: diskDamaged}, want: yes},
		"of a removed member":            {disk: valid, failure: 43, want: yes, mayBeUsable: true},
		"unread":                         {want: yes, mayBeUsable: true},
		"unread, after status 43":        {failure: 43, want: name},
		"unread, after a failed request": {disk: disk{hadFailedRequest: true}, want: name, mayBeUsable: true},
		"another cluster's":              {disk: disk{Kind: diskValid, ClusterID: "ff"}, want: name},
		"in use by another cluster":      {disk: disk{Kind: diskInUse}, own: member{Standing: "another cluster"}, want: name},
		"empty":                          {disk: disk{Kind: diskEmpty}, failure: 42, want: joins},
		"empty, but not writable":        {disk: disk{Kind: diskEmpty}, failure: 31, want: yes},
		"empty, terminating":             {disk: disk{Kind: diskEmpty}, isTerminating: true, want: yes},
		"empty, but committed":           {disk: disk{Kind: diskEmpty, Rebirth: "/new"}, want: yes},
		"never bound":                    {isUnbound: true, want: joins},
		"a running learner":              {disk: disk{Kind: diskInUse}, own: learner, want: joins},
		"a stopped learner":              {disk: valid, own: learner, want: joins},
		"a learner, terminating":         {disk: valid, own: learner, isTerminating: true, want: yes},
		"a damaged learner":              {disk: disk{Kind: diskDamaged, MemberID: "m1"}, own: learner, want: yes},
		"a learner's predecessor":        {disk: valid, own: member{Role: "learner", ID: "m2"}, want: yes, mayBeUsable: true},
	} {
		p := &core.Pod{ObjectMeta: meta.ObjectMeta{Name: "etcd-1"}, Spec: core.PodSpec{
			InitContainers: []core.Container{{Name: "etcdinit", Args: []string{"init"}}}, Containers: []core.Container{{Name: "etcd"}},
		}}
		run := core.ContainerState{Terminated: &core.ContainerStateTerminated{ExitCode: test.failure}}
		p.Status.InitContainerStatuses = []core.ContainerStatus{{Name: "etcdinit", State: run}}
		claim := &core.PersistentVolumeClaim{ObjectMeta: meta.ObjectMeta{Name: "data-etcd-1"}}
		if !test.isUnbound {
			claim.Spec.VolumeName = "pv"
		}
		if test.isTerminating {
			claim.DeletionTimestamp = new(meta.Now())
		}
		test.own.Name = p.Name
		report := memberReport{ClusterID: "c1", Members: []member{test.own}}
		plan := planReplacement(&replaceFacts{pod: p, disk: test.disk, claims: []*core.PersistentVolumeClaim{claim}, report: report})
		assert.Equal(t, test.want != joins, len(plan.claims) > 0, title)
		assert.Equal(t, test.want == joins, plan.question.loss == "nothing", title)
		assert.Equal(t, test.want == name, plan.question.name == claim.Name, title)
		assert.Equal(t, test.want == name, strings.Contains(strings.Join(plan.question.warnings, " "), "another cluster's data"), title)
		assert.Equal(t, test.mayBeUsable, plan.mayBeUsable, title)
	}
}

// The first pod is the one to be replaced.
func TestCheckQuorumRemains(t *testing.T) {
	t.Parallel()
	const ownKey = markPrefix + "own"
	now := time.Now().Truncate(time.Second)
	in := func(d time.Duration) string { return now.Add(d).Format(time.RFC3339) }
	marks := map[string]map[string]string{
		"own": {ownKey: in(markMargin)}, "late": {ownKey: in(time.Minute)}, "marked": {markPrefix + "other": in(time.Second)},
		"expired": {markPrefix + "other": in(-time.Second), "example.org/until": in(time.Hour)},
	}
	for kinds, want := range map[string]string{
		"own ready ready":                  "",
		"down ready ready":                 "",
		"own ready expired":                "",
		"own ready ready ready marked":     "",
		"ready ready ready":                "a has restarted during the check",
		"marked ready ready":               "a has restarted during the check",
		"late ready ready":                 "the check took too long",
		"own ready marked":                 "another command is replacing c",
		"own ready ready marked unhealthy": "another command is replacing d",
		"own ready down":                   "too few of the other pods are still ready",
		"own ready ready down unhealthy":   "too few of the other pods are still ready",
	} {
		var pods []*core.Pod
		var report memberReport
		for i, kind := range strings.Fields(kinds) {
			p := &core.Pod{ObjectMeta: meta.ObjectMeta{Name: string(rune('a' + i)), UID: "1", Annotations: marks[kind]}}
			if kind != "down" {
				p.Status.Conditions = []core.PodCondition{{Type: core.PodReady, Status: core.ConditionTrue}}
			}
			m := member{Name: p.Name, Role: "voter", Standing: "same"}
			if kind == "unhealthy" {
				m.Standing = "silent"
			}
			pods, report.Members, report.Voters = append(pods, p), append(report.Members, m), i+1
		}
		if err := checkQuorumRemains(pods[0], ownKey, pods, report, now); want == "" {
			assert.NoError(t, err, kinds)
		} else {
			assert.ErrorContains(t, err, want, kinds)
		}
	}
}

//// output

func TestMemberRunsIn(t *testing.T) {
	t.Parallel()
	p := &core.Pod{ObjectMeta: meta.ObjectMeta{Name: "etcd-1"}, Status: core.PodStatus{PodIP: "192.0.2.1"}}
	assert.True(t, member{Name: "etcd-1"}.runsIn(p))
	assert.True(t, member{MemberName: "etcd-1"}.runsIn(p))
	assert.True(t, member{PeerURLs: []string{":", "https://etcd-1.etcd:2380"}}.runsIn(p))
	assert.True(t, member{PeerURLs: []string{"https://192.0.2.1:2380"}}.runsIn(p))
	assert.False(t, member{Name: "etcd-10", PeerURLs: []string{"https://etcd-10.etcd:2380"}}.runsIn(p))
}

func TestOnlyHealthyVotersCount(t *testing.T) {
	t.Parallel()
	own := &core.Pod{ObjectMeta: meta.ObjectMeta{Name: "a"}}
	for name, third := range map[string]member{
		"a learner": {Role: "learner", Standing: "same"}, "not a member": {Standing: "same"}, "unreachable": {Role: "voter", Standing: "silent"},
	} {
		third.Name = "c"
		report := memberReport{Voters: 3, Members: []member{{Name: "a", Role: "voter"}, {Name: "b", Role: "voter", Standing: "same"}, third}}
		assert.False(t, report.hasQuorumWithout([]*core.Pod{own}, 2), name)
		assert.EqualError(t, report.unhealthyError(own), "too few of the other members are healthy for a quorum\n\n  c: "+third.Standing, name)
	}
}

func TestDiskStates(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		disk                        disk
		hasData, isIntact, isUsable bool
		text                        string
	}{
		{disk: disk{}, text: "could not be read"},
		{disk: disk{Kind: diskEmpty}, text: "is empty"},
		{disk: disk{Kind: diskEmpty, Rebirth: "/new"}, hasData: true, text: "has committed"},
		{disk: disk{Kind: diskValid, Rebirth: "/new"}, hasData: true, text: "has committed"},
		{disk: disk{Kind: diskValid, Pending: true}, hasData: true, text: "has not started"},
		{disk: disk{Kind: diskDamaged}, hasData: true, text: "is damaged"},
		{disk: disk{Kind: diskValid, crashesEtcd: true}, hasData: true, isIntact: true, text: "keeps crashing"},
		{disk: disk{Kind: diskValid}, hasData: true, isIntact: true, isUsable: true, text: "is intact"},
		{disk: disk{Kind: diskInUse}, hasData: true, isIntact: true, isUsable: true, text: "is intact"},
	} {
		assert.Equal(t, test.hasData, test.disk.hasData(), test.text)
		assert.Equal(t, test.isIntact, test.disk.isIntact(), test.text)
		assert.Equal(t, test.isUsable, test.disk.isUsable(), test.text)
		assert.Contains(t, test.disk.String(), test.text)
	}
}

//// task

func TestFateOfDisk(t *testing.T) {
	t.Parallel()
	from := func(source, cluster string, index uint64) disk {
		d := disk{Kind: diskValid, ClusterID: "c2"}
		d.Record.Restored = &origin{Source: source}
		d.Record.Restored.Rebirth.Of = logPosition{ClusterID: cluster, Index: index}
		return d
	}
	inPlace := task{container: restoreContainer, oldCluster: "c1", snapshot: "/backup/a.db"}
	toEmpty := task{container: restoreContainer, snapshot: "/backup/a.db"}
	recovery := task{container: recoverContainer, oldCluster: "c1"}
	for name, test := range map[string]struct {
		task task
		disk disk
		want dataFate
	}{
		"restored":                    {task: inPlace, disk: from("a.db", "c1", 0), want: fateReplaced},
		"restored to an empty volume": {task: toEmpty, disk: from("a.db", "", 0), want: fateReplaced},
		"recovered":                   {task: recovery, disk: from("", "c1", 7), want: fateReplaced},
		"another snapshot":            {task: inPlace, disk: from("b.db", "c1", 0), want: fateUnknown},
		"an earlier restore":          {task: inPlace, disk: from("a.db", "c0", 0), want: fateUnknown},
		"an earlier recovery":         {task: recovery, disk: from("", "c0", 7), want: fateUnknown},
		"restored, not recovered":     {task: recovery, disk: from("a.db", "c1", 0), want: fateUnknown},
		"the old data":                {task: inPlace, disk: disk{Kind: diskValid, ClusterID: "c1"}, want: fateKept},
		"committed":                   {task: inPlace, disk: disk{Kind: diskValid, ClusterID: "c1", Rebirth: "/new"}, want: fateUnchanged},
		"empty":                       {task: inPlace, disk: disk{Kind: diskEmpty}, want: fateUnchanged},
		"unread":                      {task: toEmpty, want: fateUnknown},
		"in use":                      {task: toEmpty, disk: disk{Kind: diskInUse}, want: fateUnknown},
	} {
		assert.Equal(t, test.want, fateOfDisk(test.task, test.disk), name)
	}
}

func TestQuestionBeforeCancel(t *testing.T) {
	t.Parallel()
	empty, damaged, committed := disk{Kind: diskEmpty}, disk{Kind: diskDamaged}, disk{Kind: diskValid, Rebirth: "/new"}
	for name, test := range map[string]struct {
		disks   []disk
		warning string // "" if there is no question
	}{
		"one is intact":      {disks: []disk{empty, {Kind: diskValid}}},
		"none can be empty":  {disks: []disk{damaged, committed}},
		"no replicas":        {warning: "an empty cluster can start"},
		"damaged and empty":  {disks: []disk{damaged, empty}, warning: "is damaged"},
		"damaged and unread": {disks: []disk{damaged, {}}, warning: "could not be read"},
		"crashing and empty": {disks: []disk{{Kind: diskValid, crashesEtcd: true}, empty}, warning: "keeps crashing"},
		"committed":          {disks: []disk{committed, empty}, warning: "A member that has committed cannot start"},
	} {
		q, mustAsk := questionBeforeCancel(test.disks)
		assert.Equal(t, test.warning != "", mustAsk, name)
		assert.Contains(t, strings.Join(q.warnings, " "), test.warning, name)
	}
}

func TestSharedNodeWarning(t *testing.T) {
	t.Parallel()
	for nodes, want := range map[string]string{
		"a": "", "a,a": "", "a,b,c": "", ",,a": "", "a,a,b,b,c": "",
		"a,a,b": "2 of the 3 members run on the node a", "b,a,a,c": "2 of the 4", "a,b,a,c,a": "3 of the 5",
	} {
		var pods []*core.Pod
		for node := range strings.SplitSeq(nodes, ",") {
			pods = append(pods, &core.Pod{Spec: core.PodSpec{NodeName: node}})
		}
		warning := sharedNodeWarning(pods, func(...string) string { return "" })
		assert.Equal(t, want == "", warning == "", nodes)
		assert.Contains(t, warning, want, nodes)
	}
}

//// kube

func TestPlacement(t *testing.T) {
	t.Parallel()
	node := func(name string, ready core.ConditionStatus) *core.Node {
		conditions := []core.NodeCondition{{Type: core.NodeDiskPressure, Status: core.ConditionUnknown}, {Type: core.NodeReady, Status: ready}}
		return &core.Node{ObjectMeta: meta.ObjectMeta{Name: name}, Status: core.NodeStatus{Conditions: conditions}}
	}
	alive, troubled, dead := node("a", "True"), node("b", "False"), node("c", "Unknown")
	inZone := core.NodeSelectorRequirement{Key: "zone", Operator: core.NodeSelectorOpIn, Values: []string{"z"}}
	zone := &core.NodeSelector{NodeSelectorTerms: []core.NodeSelectorTerm{{MatchExpressions: []core.NodeSelectorRequirement{inZone}}}}
	onHost := core.NodeSelectorRequirement{Key: "hostname", Operator: core.NodeSelectorOpIn, Values: []string{"h"}}
	host := &core.NodeSelector{NodeSelectorTerms: []core.NodeSelectorTerm{{MatchExpressions: []core.NodeSelectorRequirement{inZone, onHost}}}}
	byName := &core.NodeSelector{NodeSelectorTerms: []core.NodeSelectorTerm{{MatchFields: []core.NodeSelectorRequirement{onHost}}}}
	for text, test := range map[string]struct {
		place       placement
		isReachable bool
	}{
		"no longer exists":                  {place: placement{isGone: true}},
		"is not tied to a node":             {isReachable: true},
		"hostname in (h), and no such node": {place: placement{affinity: byName}},
		"is on the node c, which does not":  {place: placement{affinity: host, nodes: []*core.Node{dead}}},
		"is on the node b, which is alive":  {place: placement{affinity: host, nodes: []*core.Node{troubled}}, isReachable: true},
		"be used on the node a, which is":   {place: placement{affinity: host, nodes: []*core.Node{dead, alive}}, isReachable: true},
		"be used on the node b":             {place: placement{affinity: zone, nodes: []*core.Node{troubled}}, isReachable: true},
		"Add a node with zone in (z)":       {place: placement{affinity: zone, nodes: []*core.Node{dead}}},
	} {
		assert.Contains(t, test.place.String(), text)
		assert.Equal(t, test.isReachable, test.place.isReachable(), text)
	}
	both := placement{nodes: []*core.Node{alive, dead}}
	assert.True(t, both.sharesNodeWith(placement{nodes: []*core.Node{alive}}))
	assert.False(t, both.sharesNodeWith(placement{nodes: []*core.Node{troubled, dead}}))
}

//// restore

func TestPlanRestore(t *testing.T) {
	t.Parallel()
	now := time.Now().Truncate(time.Second)
	ago := func(d time.Duration) string { return now.Add(-d).UTC().Format(time.RFC3339) }
	older := snapshotFile{Name: "older.db", Path: "/b/older.db", ClusterID: "b0", Time: now.Add(-2 * time.Hour)}
	chosen := snapshotFile{Name: "chosen.db", Path: "/b/chosen.db", ClusterID: "b1", Time: now.Add(-time.Hour)}
	empty, unread, inUse := disk{Kind: diskEmpty}, disk{pod: "unread"}, disk{Kind: diskInUse}
	valid, damaged := disk{pod: "valid", Kind: diskValid, ClusterID: "c1"}, disk{pod: "damaged", Kind: diskDamaged}
	committedTo := func(source string) disk {
		d := disk{pod: "committed", Kind: diskValid, ClusterID: "c1", Rebirth: "/new", commit: &origin{Source: source}}
		d.commit.Rebirth.Of.ClusterID = "c0"
		return d
	}
	halfSwapped := disk{pod: "committed", Kind: diskValid, ClusterID: "c0", Rebirth: "/new"}
	toEmpty := task{container: restoreContainer, snapshot: chosen.Path}
	request := func(age time.Duration) task {
		return task{container: restoreContainer, snapshot: chosen.Path, oldCluster: "c1", requestedAt: ago(age)}
	}
	ofOlder := task{container: restoreContainer, snapshot: older.Path, oldCluster: "c1"}
	type facts = restoreFacts
	for name, test := range map[string]struct {
		facts facts
		// cluster is the one that is discarded, typed is the name that must be typed, and says is in the question or the refusal.
		cluster, typed, says string
		isRefused, reuses    bool
	}{
		"all empty":          {facts: facts{disks: []disk{empty, empty}}, says: "to empty volumes"},
		"empty or unread":    {facts: facts{disks: []disk{empty, unread}}, says: "An intact volume may have writes"},
		"one has data":       {facts: facts{disks: []disk{empty, valid}}, cluster: "c1", says: "each volume keeps its old data"},
		"a given cluster":    {facts: facts{disks: []disk{unread, valid}, givenCluster: "d1"}, cluster: "d1"},
		"given, all unread":  {facts: facts{disks: []disk{unread, unread}, givenCluster: "d1"}, cluster: "d1"},
		"a running cluster":  {facts: facts{disks: []disk{valid, inUse}, runningCluster: "d1"}, cluster: "d1"},
		"only the snapshots": {facts: facts{disks: []disk{damaged, empty}}, cluster: "b1"},
		"an unknown cluster": {
			facts: facts{disks: []disk{damaged}, files: listing{OtherFiles: []snapshotFile{chosen}}}, isRefused: true, says: "--cluster-id",
		},

		"serving":              {facts: facts{disks: []disk{inUse, valid, empty}, hasQuorum: true}, cluster: "c1"},
		"serving, one damaged": {facts: facts{disks: []disk{inUse, damaged}, hasQuorum: true}, isRefused: true, says: "replace damaged"},
		"serving, one foreign": {
			facts: facts{disks: []disk{inUse, valid}, hasQuorum: true, runningCluster: "d1"}, isRefused: true, says: "replace valid",
		},
		"serving, same cluster": {facts: facts{disks: []disk{inUse, valid}, hasQuorum: true, runningCluster: "c1"}, cluster: "c1"},
		"serving, unfinished": {
			facts:   facts{disks: []disk{inUse, unread}, hasQuorum: true, unfinished: request(time.Minute)},
			cluster: "c1", reuses: true, says: "has kept serving",
		},
		"serving, one committed": {
			facts:     facts{disks: []disk{inUse, committedTo(chosen.Path)}, hasQuorum: true, unfinished: request(0)},
			isRefused: true, says: "cancel, and then replace committed",
		},

		"committed":             {facts: facts{disks: []disk{valid, committedTo(chosen.Path)}}, cluster: "c0", typed: "committed"},
		"committed, mid-swap":   {facts: facts{disks: []disk{valid, halfSwapped}}, cluster: "c0", typed: "committed"},
		"committed to another":  {facts: facts{disks: []disk{committedTo(older.Path)}}, isRefused: true, says: "restore older.db"},
		"committed to a pruned": {facts: facts{disks: []disk{committedTo("/b/gone.db")}}, cluster: "c0", typed: "committed"},
		"committed, requested":  {facts: facts{disks: []disk{halfSwapped}, unfinished: request(time.Minute)}, cluster: "c1", reuses: true},
		"committed, expiring": {
			facts: facts{disks: []disk{halfSwapped}, unfinished: request(requestReuseLimit)}, cluster: "c1", typed: "committed",
			says: "run cancel and, if there is still no quorum, recover",
		},

		"unfinished, now empty":   {facts: facts{disks: []disk{empty, empty}, unfinished: request(0)}},
		"unfinished, now written": {facts: facts{disks: []disk{valid, empty}, unfinished: toEmpty, givenCluster: "c1"}},
		"unfinished, same ID":     {facts: facts{disks: []disk{valid}, unfinished: request(time.Hour), givenCluster: "c1"}, cluster: "c1"},
		"unfinished, other ID":    {facts: facts{disks: []disk{valid}, unfinished: request(0), givenCluster: "d1"}, isRefused: true},
		"another snapshot":        {facts: facts{disks: []disk{unread}, unfinished: ofOlder}, isRefused: true, says: "snapshot, older.db"},
		"another snapshot, empty": {facts: facts{disks: []disk{empty}, unfinished: ofOlder}},

		"the same again":        {facts: facts{disks: []disk{valid}, previous: toEmpty}, cluster: "c1", typed: "etcd", says: "previous restore"},
		"again, after a cancel": {facts: facts{disks: []disk{valid}, previous: request(0)}, cluster: "c1"},
		"again, to empty":       {facts: facts{disks: []disk{empty}, previous: request(0)}},
		"again, unfinished":     {facts: facts{disks: []disk{valid}, previous: toEmpty, unfinished: request(time.Hour)}, cluster: "c1"},
		"after another":         {facts: facts{disks: []disk{valid}, previous: task{snapshot: older.Path}}, cluster: "c1"},
	} {
		f := &test.facts
		f.statefulSet, f.snapshot, f.now = "etcd", chosen, now
		f.commandLine = func(words ...string) string { return strings.Join(words, " ") }
		if f.files.OtherFiles == nil {
			f.files.Snapshots = []snapshotFile{older, chosen}
		}
		planned, q, err := planRestore(f)
		if test.isRefused {
			assert.ErrorContains(t, err, test.says, name)
			continue
		}
		require.NoError(t, err, name)
		want := task{container: restoreContainer, snapshot: chosen.Path, oldCluster: test.cluster}
		if test.reuses {
			want.requestedAt = f.unfinished.requestedAt
		} else if test.cluster != "" {
			want.requestedAt = ago(0)
		}
		assert.Equal(t, want, planned, name)
		assert.Equal(t, test.typed, q.name, name)
		assert.Contains(t, strings.Join(append(q.warnings, q.action, q.loss), " "), test.says, name)
		assert.NotContains(t, strings.Join(q.warnings, " "), "newer snapshot", name)
	}
}

func TestNeedsConfirmation(t *testing.T) {
	t.Parallel()
	agreed := task{container: restoreContainer, oldCluster: "c1", requestedAt: "1"}
	renewed := task{container: restoreContainer, oldCluster: "c1", requestedAt: "2"}
	confirmed := &restoreFacts{unfinished: agreed, isConfirmed: true}
	assert.False(t, confirmed.needsConfirmation(agreed, question{}))
	assert.False(t, confirmed.needsConfirmation(task{container: restoreContainer}, question{}), "empty volumes lose nothing")
	assert.True(t, confirmed.needsConfirmation(renewed, question{}))
	assert.True(t, confirmed.needsConfirmation(agreed, question{name: "etcd-0"}))
	assert.True(t, (&restoreFacts{unfinished: agreed, isConfirmed: true, hasQuorum: true}).needsConfirmation(agreed, question{}))
	assert.True(t, (&restoreFacts{unfinished: agreed}).needsConfirmation(agreed, question{}), "another command has asked")
}
