package main

import (
	"testing"

	"github.com/stretchr/testify/assert"
	core "k8s.io/api/core/v1"
)

func TestProgressOfPrintedResult(t *testing.T) {
	endOfResult := parseOutput("    \"clusterID\": \"9fff4d861ecf5caa\"\n  }\n}\n")
	assert.Equal(t, "etcdinit has printed its result", endOfResult.lastMessage())

	failed := parseOutput("{\"level\":\"error\",\"msg\":\"the data is damaged\"}\n{\n  \"kind\": \"broken\"\n}\n")
	failed.status = statusDamaged
	assert.Equal(t, "the data is damaged", failed.lastMessage())
}

func TestProgressOfEphemeralContainerInReadyPod(t *testing.T) {
	const container = "etcdinit-members-abcde"
	p := &core.Pod{Spec: core.PodSpec{Containers: []core.Container{{Name: "etcd"}}}}
	p.UID = "1"
	p.Status.Conditions = []core.PodCondition{{Type: core.PodReady, Status: core.ConditionTrue}}
	assert.Equal(t, container+" has not started", new(cluster).describeStart(t.Context(), p, container))

	pulling := core.ContainerState{Waiting: &core.ContainerStateWaiting{Reason: "ImagePullBackOff"}}
	p.Status.EphemeralContainerStatuses = []core.ContainerStatus{{Name: container, State: pulling}}
	assert.Equal(t, container+" has not started: ImagePullBackOff", new(cluster).describeStart(t.Context(), p, container))
}
