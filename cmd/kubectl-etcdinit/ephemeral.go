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

// requestError is a failed request to Kubernetes. Unlike other errors of runInPod, it says nothing about the pod.
type requestError struct{ error }

func (e requestError) Unwrap() error { return e.error }

// podCommand is an etcdinit command for an ephemeral container.
type podCommand struct {
	args   []string
	adjust func(*core.Container) // changes the container first; may be nil
	// awaitsEtcd is set if the command would wait for ever in a pod whose etcd cannot run.
	awaitsEtcd bool
}

// runInPod runs a command in an ephemeral container of a member's pod, which need not be ready. A failure of the
// command is in the output's status.
func (c *cluster) runInPod(ctx context.Context, name string, command podCommand) (output, error) {
	deadline := time.Now().Add(ephemeralStartLimit)
	for {
		p, err := c.awaitScheduled(ctx, name, deadline)
		if err != nil {
			return output{}, err
		}
		container, err := c.addEphemeral(ctx, p, command)
		var o output
		if err == nil {
			o, err = c.awaitExit(ctx, p, container, deadline, command.awaitsEtcd)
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
		if err != nil {
			return false, requestError{err}
		}
		state := c.stateOf(ctx, p)
		needsOperator := state == podUnreachable || state == podHeld || state == podStuckTerminating || hasLongBeenUnschedulable(p)
		switch {
		case !needsOperator && isLive(p) && p.Spec.NodeName != "":
			return true, nil
		case needsOperator, time.Now().After(deadline):
			return false, errors.New(c.describe(ctx, p))
		}
		c.user.showWait(name, func() string { return c.describe(ctx, p) })
		return false, nil
	})
	return p, err
}

// addEphemeral returns the name of the new container.
func (c *cluster) addEphemeral(ctx context.Context, p *core.Pod, command podCommand) (string, error) {
	s := findStarter(&p.Spec)
	if s == nil {
		return "", errors.New("the pod does not run etcdinit")
	}
	if err := s.checkEphemeralMounts(); err != nil {
		return "", err
	}
	container := s.derive("etcdinit-"+command.args[0]+"-"+rand.String(5), command.args...)
	container.Resources = core.ResourceRequirements{} // An ephemeral container must not have any.
	if command.adjust != nil {
		command.adjust(&container)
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
	if err != nil {
		return "", requestError{err}
	}
	return container.Name, nil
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
func (c *cluster) awaitExit(ctx context.Context, pod *core.Pod, container string, deadline time.Time, awaitsEtcd bool) (output, error) {
	var o output
	err := pollEverySecond(ctx, func() (bool, error) {
		p, err := c.podClient().Get(ctx, pod.Name, meta.GetOptions{})
		if apierrors.IsNotFound(err) || err == nil && (p.UID != pod.UID || !isLive(p)) {
			return false, errPodReplaced
		}
		if err != nil {
			c.user.showWait(pod.Name, err.Error)
			return false, nil //nolint:nilerr // The next poll retries.
		}
		state := c.stateOf(ctx, p)
		// A member that has just been added still shows the refusal of its empty volume.
		lacksEtcd := awaitsEtcd && state.hasFailed() && failure(p) != statusUnsafe
		switch {
		case state == podUnreachable, lacksEtcd:
			return false, errors.New(c.describe(ctx, p))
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
