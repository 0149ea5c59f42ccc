package kube

import (
	"testing"

	"github.com/stretchr/testify/assert"
	core "k8s.io/api/core/v1"
)

func TestProgressOfEphemeralContainerInReadyPod(t *testing.T) {
	const container = "etcdinit-members-abcde"
	p := &core.Pod{Spec: core.PodSpec{Containers: []core.Container{{Name: "etcd"}}}}
	p.UID = "1"
	p.Status.Conditions = []core.PodCondition{{Type: core.PodReady, Status: core.ConditionTrue}}
	assert.Equal(t, container+" has not started", new(Cluster).describeStart(t.Context(), p, container))

	pulling := core.ContainerState{Waiting: &core.ContainerStateWaiting{Reason: "ImagePullBackOff"}}
	p.Status.EphemeralContainerStatuses = []core.ContainerStatus{{Name: container, State: pulling}}
	assert.Equal(t, container+" has not started: ImagePullBackOff", new(Cluster).describeStart(t.Context(), p, container))
}
