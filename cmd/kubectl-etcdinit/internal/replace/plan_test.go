package replace

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/inspect"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

func TestPlanReplacement(t *testing.T) {
	t.Parallel()
	valid := output.Disk{Kind: output.DiskValid, ClusterID: "c1", MemberID: "m1"}
	learner := inspect.Member{Role: "learner", ID: "m1"}
	foreign := inspect.Member{Standing: "another cluster"}
	const joins, yes, name = "joins", "asks for yes", "asks for the name"
	for title, test := range map[string]struct {
		disk                     output.Disk
		own                      inspect.Member
		failure                  int32
		isUnbound, isTerminating bool
		want                     string
		mayBeUsable              bool
	}{
		"intact":                         {disk: valid, want: yes, mayBeUsable: true},
		"in use":                         {disk: output.Disk{Kind: output.DiskInUse}, want: yes, mayBeUsable: true},
		"intact, terminating":            {disk: valid, isTerminating: true, want: yes},
		"damaged":                        {disk: output.Disk{Kind: output.DiskDamaged}, want: yes},
		"of a removed member":            {disk: valid, failure: 43, want: yes, mayBeUsable: true},
		"unread":                         {want: yes, mayBeUsable: true},
		"unread, after status 43":        {failure: 43, want: name},
		"unread, after a failed request": {disk: output.Disk{HadFailedRequest: true}, want: name, mayBeUsable: true},
		"another cluster's":              {disk: output.Disk{Kind: output.DiskValid, ClusterID: "ff"}, want: name},
		"another cluster runs":           {disk: output.Disk{Kind: output.DiskInUse}, own: foreign, want: name},
		"empty":                          {disk: output.Disk{Kind: output.DiskEmpty}, failure: 42, want: joins},
		"empty, but not writable":        {disk: output.Disk{Kind: output.DiskEmpty}, failure: 31, want: yes},
		"empty, terminating":             {disk: output.Disk{Kind: output.DiskEmpty}, isTerminating: true, want: yes},
		"empty, but committed":           {disk: output.Disk{Kind: output.DiskEmpty, Rebirth: "/new"}, want: yes},
		"never bound":                    {isUnbound: true, want: joins},
		"a running learner":              {disk: output.Disk{Kind: output.DiskInUse}, own: learner, want: joins},
		"a stopped learner":              {disk: valid, own: learner, want: joins},
		"a learner, terminating":         {disk: valid, own: learner, isTerminating: true, want: yes},
		"a damaged learner":              {disk: output.Disk{Kind: output.DiskDamaged, MemberID: "m1"}, own: learner, want: yes},
		"a learner's predecessor":        {disk: valid, own: inspect.Member{Role: "learner", ID: "m2"}, want: yes, mayBeUsable: true},
	} {
		p := &core.Pod{Name: "etcd-1", Spec: core.PodSpec{
			InitContainers: []core.Container{{Name: "etcdinit", Args: []string{"init"}}}, Containers: []core.Container{{Name: "etcd"}},
		}}
		run := core.ContainerState{Terminated: &core.ContainerStateTerminated{ExitCode: test.failure}}
		p.Status.InitContainerStatuses = []core.ContainerStatus{{Name: "etcdinit", State: run}}
		claim := &core.PersistentVolumeClaim{Name: "data-etcd-1"}
		if !test.isUnbound {
			claim.Spec.VolumeName = "pv"
		}
		if test.isTerminating {
			claim.DeletionTimestamp = new(meta.Now())
		}
		test.own.Name = p.Name
		report := inspect.Report{ClusterID: "c1", Members: []inspect.Member{test.own}}
		plan := planReplacement(&replaceFacts{pod: p, disk: test.disk, claims: []*core.PersistentVolumeClaim{claim}, report: report})
		assert.Equal(t, test.want != joins, len(plan.claims) > 0, title)
		assert.Equal(t, test.want == joins, plan.question.Loss == "nothing", title)
		assert.Equal(t, test.want == name, plan.question.Name == claim.Name, title)
		assert.Equal(t, test.want == name, strings.Contains(strings.Join(plan.question.Warnings, " "), "another cluster's data"), title)
		assert.Equal(t, test.mayBeUsable, plan.mayBeUsable, title)
	}
}

// The first pod is the one to be replaced.
func TestCheckQuorumRemains(t *testing.T) {
	t.Parallel()
	const ownKey = podstate.MarkPrefix + "own"
	now := time.Now().Truncate(time.Second)
	in := func(d time.Duration) string { return now.Add(d).Format(time.RFC3339) }
	marks := map[string]map[string]string{
		"own": {ownKey: in(podstate.MarkMargin)}, "late": {ownKey: in(time.Minute)}, "marked": {podstate.MarkPrefix + "other": in(time.Second)},
		"expired": {podstate.MarkPrefix + "other": in(-time.Second), "example.org/until": in(time.Hour)},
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
		var report inspect.Report
		for i, kind := range strings.Fields(kinds) {
			p := &core.Pod{Name: string(rune('a' + i)), UID: "1", Annotations: marks[kind]}
			if kind != "down" {
				p.Status.Conditions = []core.PodCondition{{Type: core.PodReady, Status: core.ConditionTrue}}
			}
			m := inspect.Member{Name: p.Name, Role: "voter", Standing: "same"}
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
