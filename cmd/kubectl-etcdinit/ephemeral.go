package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/rand"
)

// ephemeralStartLimit is how long a pod may take to start an ephemeral container.
const ephemeralStartLimit = time.Minute

var errPodReplaced = errors.New("the pod was restarted meanwhile")

// runInPod runs an etcdinit command in an ephemeral container of a member's pod, which need not be ready.
// adjust changes the container first, and may be nil. A failure of the command is in the output's status.
func (c *cluster) runInPod(ctx context.Context, name string, adjust func(*core.Container), command ...string) (output, error) {
	deadline := time.Now().Add(ephemeralStartLimit)
	for {
		p, err := c.awaitScheduled(ctx, name, deadline)
		if err != nil {
			return output{}, err
		}
		container, err := c.addEphemeral(ctx, p, adjust, command)
		var o output
		if err == nil {
			o, err = c.awaitExit(ctx, p, container, deadline)
		}
		if !errors.Is(err, errPodReplaced) || time.Now().After(deadline) {
			return o, err
		}
	}
}

// withSetting returns a function for runInPod that sets one of etcdinit's flags.
func withSetting(flag, value string) func(*core.Container) {
	return func(c *core.Container) { setSetting(c, flag, value) }
}

// awaitScheduled waits until the pod has a node. A pod that has only just been deleted soon has a successor.
func (c *cluster) awaitScheduled(ctx context.Context, name string, deadline time.Time) (p *core.Pod, err error) {
	err = pollEverySecond(ctx, func() (bool, error) {
		p, err = c.podClient().Get(ctx, name, meta.GetOptions{})
		if apierrors.IsNotFound(err) {
			p, err = &core.Pod{}, nil
		}
		switch {
		case err != nil:
			return false, err
		case isLive(p) && p.Spec.NodeName != "":
			return true, nil
		case isHeld(p), time.Now().After(deadline), isLive(p) && hasLongBeenUnschedulable(p):
			return false, errors.New(c.describe(ctx, p))
		}
		c.user.showWait(name, func() string { return c.describe(ctx, p) })
		return false, nil
	})
	return p, err
}

// hasLongBeenUnschedulable allows for a new pod, which is unschedulable until its volume is provisioned.
func hasLongBeenUnschedulable(p *core.Pod) bool {
	return isUnschedulable(p) && time.Since(p.CreationTimestamp.Time) > 15*time.Second
}

// addEphemeral returns the name of the new container.
func (c *cluster) addEphemeral(ctx context.Context, p *core.Pod, adjust func(*core.Container), command []string) (string, error) {
	s := findStarter(&p.Spec)
	if s == nil {
		return "", errors.New("the pod does not run etcdinit")
	}
	if err := s.checkEphemeralMounts(); err != nil {
		return "", err
	}
	container := s.derive("etcdinit-"+command[0]+"-"+rand.String(5), command...)
	container.Resources = core.ResourceRequirements{} // An ephemeral container must not have any.
	if adjust != nil {
		adjust(&container)
	}
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"uid": p.UID},
		"spec":     map[string]any{"ephemeralContainers": []core.Container{container}},
	})
	if err != nil {
		return "", err
	}
	options := meta.PatchOptions{FieldManager: fieldManager}
	_, err = c.podClient().Patch(ctx, p.Name, types.StrategicMergePatchType, patch, options, "ephemeralcontainers")
	if isGone(err) {
		return "", errPodReplaced
	}
	return container.Name, err
}

// checkEphemeralMounts fails if Kubernetes would reject a copy of the starter as an ephemeral container.
func (s *starter) checkEphemeralMounts() error {
	usesSubPath := func(m core.VolumeMount) bool { return m.SubPath != "" || m.SubPathExpr != "" }
	if i := slices.IndexFunc(s.container.VolumeMounts, usesSubPath); i >= 0 {
		return fmt.Errorf("%s is mounted with subPath, which ephemeral containers do not support", s.container.VolumeMounts[i].MountPath)
	}
	return nil
}

// awaitExit waits until a container that runs once has exited. It gives up if the container is not running at the deadline.
func (c *cluster) awaitExit(ctx context.Context, pod *core.Pod, container string, deadline time.Time) (o output, err error) {
	err = pollEverySecond(ctx, func() (bool, error) {
		p, err := c.podClient().Get(ctx, pod.Name, meta.GetOptions{})
		switch {
		case apierrors.IsNotFound(err), err == nil && (p.UID != pod.UID || !isLive(p)):
			return false, errPodReplaced
		case err != nil:
			c.user.showWait(pod.Name, err.Error)
			return false, nil //nolint:nilerr // The next poll retries.
		case lastRun(p, container) != nil:
			o, err = c.readOutput(ctx, p, container, wholeLogLines)
			return true, err
		case isRunning(p, container):
			c.user.showWait(pod.Name, func() string { return c.lastMessage(ctx, p, container) })
			return false, nil
		case time.Now().After(deadline), p.Status.Phase == core.PodFailed:
			return false, errors.New("the pod cannot start a container: " + c.describe(ctx, p))
		}
		c.user.showWait(pod.Name, func() string { return c.describeStart(ctx, p, container) })
		return false, nil
	})
	return o, err
}

// describeStart says why a container is not running yet. The state of the pod's other containers is not the cause.
func (c *cluster) describeStart(ctx context.Context, p *core.Pod, container string) string {
	if isUnschedulable(p) {
		return c.describe(ctx, p)
	}
	if containerStatus(p, container).State.Waiting != nil {
		return c.describeContainer(ctx, p, container)
	}
	return container + " has not started"
}
