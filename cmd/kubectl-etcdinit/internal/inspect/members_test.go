package inspect

import (
	"testing"

	"github.com/stretchr/testify/assert"
	core "k8s.io/api/core/v1"
)

func TestMemberRunsIn(t *testing.T) {
	t.Parallel()
	p := &core.Pod{Name: "etcd-1", Status: core.PodStatus{PodIP: "192.0.2.1"}}
	assert.True(t, Member{Name: "etcd-1"}.runsIn(p))
	assert.True(t, Member{MemberName: "etcd-1"}.runsIn(p))
	assert.True(t, Member{PeerURLs: []string{":", "https://etcd-1.etcd:2380"}}.runsIn(p))
	assert.True(t, Member{PeerURLs: []string{"https://192.0.2.1:2380"}}.runsIn(p))
	assert.False(t, Member{Name: "etcd-10", PeerURLs: []string{"https://etcd-10.etcd:2380"}}.runsIn(p))
}

func TestOnlyHealthyVotersCount(t *testing.T) {
	t.Parallel()
	own := &core.Pod{Name: "a"}
	for name, third := range map[string]Member{
		"a learner": {Role: "learner", Standing: "same"}, "not a member": {Standing: "same"}, "unreachable": {Role: "voter", Standing: "silent"},
	} {
		third.Name = "c"
		report := Report{Voters: 3, Members: []Member{{Name: "a", Role: "voter"}, {Name: "b", Role: "voter", Standing: "same"}, third}}
		assert.False(t, report.HasQuorumWithout([]*core.Pod{own}, 2), name)
		assert.EqualError(t, report.UnhealthyError(own), "too few of the other members are healthy for a quorum\n\n  c: "+third.Standing, name)
	}
}

func TestQuorumWithoutUnidentifiedMember(t *testing.T) {
	t.Parallel()
	pod := &core.Pod{Name: "etcd-2", Spec: core.PodSpec{
		InitContainers: []core.Container{{Name: "etcdinit", Args: []string{"init"}}}, Containers: []core.Container{{Name: "etcd"}},
	}}
	pod.Status.ContainerStatuses = []core.ContainerStatus{{Name: "etcd", State: core.ContainerState{Running: &core.ContainerStateRunning{}}}}
	healthy := func(name, url string) Member {
		return Member{Name: name, Role: "voter", Standing: "same", PeerURLs: []string{url}}
	}
	report := Report{Voters: 3, Members: []Member{healthy("a", "http://a:2380"), healthy("b", "http://b:2380")}}
	leaving := []*core.Pod{pod}
	assert.False(t, report.HasQuorumWithout(leaving, 2), "a or b may be the pod's own member")
	report.Members = append(report.Members, Member{Name: "c", Role: "voter", PeerURLs: []string{"http://etcd-2.etcd:2380"}})
	assert.True(t, report.HasQuorumWithout(leaving, 2))
	assert.False(t, report.HasQuorumWithout(leaving, 1), "only one other pod is ready")
}

func TestQuorumWithoutLeavingMembers(t *testing.T) {
	t.Parallel()
	pod := func(name string) *core.Pod {
		spec := core.PodSpec{InitContainers: []core.Container{{Name: "etcdinit", Args: []string{"init"}}}, Containers: []core.Container{{}}}
		return &core.Pod{Name: name, Spec: spec}
	}
	report := Report{Voters: 3, Members: []Member{{Name: "a", Role: "voter", Standing: "same"}, {Name: "b", Role: "voter", Standing: "same"}}}
	assert.False(t, report.HasQuorumWithout([]*core.Pod{pod("a")}, 2))
	assert.True(t, report.HasQuorumWithout([]*core.Pod{pod("stopped")}, 2), "neither a nor b can run in it")
	assert.Equal(t, "a", report.MemberIn(pod("a")).Name)
	assert.Zero(t, report.MemberIn(pod("c")))
}
