package recovery

import (
	"testing"

	"github.com/stretchr/testify/assert"
	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

var confirmed = recoveryOf(output.LogPosition{ClusterID: "c1", Term: 2, Index: 7})

func TestShowsCommit(t *testing.T) {
	t.Parallel()
	recoveredFrom := func(cluster string) output.Disk {
		d := output.Disk{Kind: output.DiskValid}
		d.Record.Restored = &output.Origin{}
		d.Record.Restored.Rebirth.Of = output.LogPosition{ClusterID: cluster, Index: 7}
		return d
	}
	inUse := output.Disk{Kind: output.DiskInUse}
	assert.False(t, showsCommit(confirmed, inUse, "c1"))
	assert.False(t, showsCommit(confirmed, output.Disk{Kind: output.DiskEmpty}, ""))
	assert.False(t, showsCommit(confirmed, recoveredFrom("c0"), ""))
	assert.True(t, showsCommit(confirmed, recoveredFrom("c1"), ""))
	assert.True(t, showsCommit(confirmed, inUse, "c2"))
	assert.True(t, showsCommit(confirmed, inUse, ""), "etcd has not responded")
	assert.True(t, showsCommit(confirmed, output.Disk{}, ""), "the volume is unread")
	assert.True(t, showsCommit(confirmed, output.Disk{Kind: output.DiskEmpty, Rebirth: "/new"}, ""))
}

func TestIsUnderWay(t *testing.T) {
	t.Parallel()
	spec := core.PodSpec{InitContainers: []core.Container{{Name: "etcdinit", Args: []string{"init"}}}, Containers: []core.Container{{}}}
	assert.False(t, isUnderWay(confirmed, &core.Pod{Spec: spec}))
	spec.InitContainers = podspec.FindStarter(&spec).RecoverAdditions(confirmed).Containers
	afterExit := func(container string, status int32) *core.Pod {
		state := core.ContainerState{Terminated: &core.ContainerStateTerminated{ExitCode: status}}
		return &core.Pod{Spec: spec, Status: core.PodStatus{InitContainerStatuses: []core.ContainerStatus{{Name: container, State: state}}}}
	}
	assert.True(t, isUnderWay(confirmed, afterExit(podspec.CopyContainer, 0)))
	assert.False(t, isUnderWay(confirmed, afterExit(podspec.RecoverContainer, 31)))
	assert.False(t, isUnderWay(confirmed, afterExit(podspec.InspectContainer, 0)))
}
