package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func exists(p *core.Pod) bool { return p.UID != "" }

// isLive reports whether the pod exists, and is not being deleted.
func isLive(p *core.Pod) bool { return exists(p) && p.DeletionTimestamp == nil }

func condition(p *core.Pod, kind core.PodConditionType) core.PodCondition {
	if i := slices.IndexFunc(p.Status.Conditions, func(c core.PodCondition) bool { return c.Type == kind }); i >= 0 {
		return p.Status.Conditions[i]
	}
	return core.PodCondition{}
}

func isReady(p *core.Pod) bool {
	return isLive(p) && condition(p, core.PodReady).Status == core.ConditionTrue
}

func isUnschedulable(p *core.Pod) bool {
	return condition(p, core.PodScheduled).Status == core.ConditionFalse
}

func containerStatus(p *core.Pod, container string) core.ContainerStatus {
	all := slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses, p.Status.EphemeralContainerStatuses)
	if i := slices.IndexFunc(all, func(s core.ContainerStatus) bool { return s.Name == container }); i >= 0 {
		return all[i]
	}
	return core.ContainerStatus{}
}

func isRunning(p *core.Pod, container string) bool {
	return containerStatus(p, container).State.Running != nil
}

// lastRun returns how a container's latest run has ended, or nil if it is running or has not started.
func lastRun(p *core.Pod, container string) *core.ContainerStateTerminated {
	status := containerStatus(p, container)
	if status.State.Running != nil {
		return nil
	}
	return cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
}

func hasSucceeded(p *core.Pod, container string) bool {
	run := lastRun(p, container)
	return run != nil && run.ExitCode == 0
}

// failure returns the exit status with which the pod's task or starter has last failed, or 0.
func failure(p *core.Pod) exitStatus {
	containers := []string{taskOf(&p.Spec).container, inspectContainer}
	if s := findStarter(&p.Spec); s != nil {
		containers = append(containers, s.container.Name)
	}
	for _, container := range containers {
		if run := lastRun(p, container); run != nil && run.ExitCode != 0 {
			return exitStatus(run.ExitCode)
		}
	}
	return 0
}

// describe says in one line why a pod is not ready.
func (c *cluster) describe(ctx context.Context, p *core.Pod) string {
	switch {
	case !exists(p):
		return "the pod does not exist yet"
	case isHeld(p):
		return "cancel keeps it from restarting until etcd runs in the pods that have data"
	case !isLive(p) && time.Since(p.DeletionTimestamp.Time) > 0: // The grace period is over.
		return fmt.Sprintf("the pod is still terminating. Only if its node %s is powered off, run kubectl delete pod %s --force %s",
			p.Spec.NodeName, p.Name, strings.Join(c.kubeFlags, " "))
	case !isLive(p):
		return "the pod is terminating"
	case isReady(p):
		return "ready"
	case isUnschedulable(p):
		return "the pod cannot be scheduled: " + oneLine(condition(p, core.PodScheduled).Message)
	}
	for _, status := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		if text := c.describeContainer(ctx, p, status.Name); text != "" {
			return text
		}
	}
	return cmp.Or(oneLine(condition(p, core.PodReady).Message), "the pod is starting")
}

// describeContainer returns "" if the container does not keep its pod from being ready.
func (c *cluster) describeContainer(ctx context.Context, p *core.Pod, container string) string {
	status := containerStatus(p, container)
	run := lastRun(p, container)
	s := findStarter(&p.Spec)
	isInit := s != nil && !s.isExec() && container == s.container.Name
	switch {
	case status.Ready, hasSucceeded(p, container):
		return ""
	case run != nil:
		return fmt.Sprintf("%s exited with status %d: %s", container, run.ExitCode, c.lastMessage(ctx, p, container))
	case status.State.Waiting != nil:
		return oneLine(container + " has not started: " + status.State.Waiting.Reason + " " + status.State.Waiting.Message)
	case isTaskName(container), isInit:
		return container + ": " + c.lastMessage(ctx, p, container)
	case s != nil && container == s.container.Name:
		// With exec, the log may end with any line of etcd, which seldom shows the cause.
		if message := c.lastMessage(ctx, p, container); strings.HasPrefix(message, "waiting:") {
			return container + ": " + message
		}
	}
	return "the container " + container + " is not ready"
}

// showWaitForPod reports why a pod is not ready, if the wait takes long.
func (c *cluster) showWaitForPod(ctx context.Context, p *core.Pod) {
	c.user.showWait(p.Name, func() string {
		text := c.describe(ctx, p)
		if isUnschedulable(p) && c.task().exists() {
			text += "\n    If its volume is lost, press Ctrl-C, run " + c.commandLine("replace", p.Name) + ", and repeat this command."
		}
		return text
	})
}

// deletePod deletes this very pod, and never a later one with the same name.
func (c *cluster) deletePod(ctx context.Context, p *core.Pod) error {
	if isLive(p) {
		c.user.say("Restarting %s.", p.Name)
		err := c.podClient().Delete(ctx, p.Name, *meta.NewPreconditionDeleteOptions(string(p.UID)))
		if !isGone(err) && err != nil {
			return fmt.Errorf("cannot delete the pod %s: %w", p.Name, err)
		}
	}
	return c.release(ctx, p)
}

// isGone reports whether a request failed because its object was deleted or replaced.
func isGone(err error) bool { return apierrors.IsNotFound(err) || apierrors.IsConflict(err) }

// oneLine removes line breaks and terminal control characters from text that another program has written.
func oneLine(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r <= ' ' || r == 0x7f }), " ")
}
