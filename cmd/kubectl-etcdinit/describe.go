package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
)

// describe says in one line why a pod is not ready.
func (c *cluster) describe(ctx context.Context, p *core.Pod) string {
	force := c.kubectl("delete", "pod", p.Name, "--force")
	switch c.stateOf(ctx, p) {
	case podMissing:
		return "the pod does not exist yet. If that lasts, run " + c.kubectl("describe", "statefulset", c.set.Name)
	case podHeld:
		return "cancel keeps it from restarting until etcd runs in the pods that have data"
	case podUnreachable:
		return "its node " + p.Spec.NodeName + " does not respond. Only if that node is powered off, run " + force
	case podStuckTerminating:
		return "the pod is still terminating. Only if its node " + p.Spec.NodeName + " is powered off, run " + force
	case podTerminating:
		return "the pod is terminating"
	case podReady:
		return "ready"
	case podUnschedulable:
		return "the pod cannot be scheduled: " + oneLine(condition(p, core.PodScheduled).Message)
	case podCrashing:
		etcd := findStarter(&p.Spec).etcd.Name
		if lastRun(p, etcd) == nil {
			return "etcd keeps crashing, and has just started again"
		}
		return "etcd keeps crashing: " + c.describeContainer(ctx, p, etcd)
	default: // In the other states, the first container that is not ready shows the cause.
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
		if message := c.lastMessage(ctx, p, container); strings.HasPrefix(message, waitPrefix) {
			return container + ": " + message
		}
	}
	return "the container " + container + " is not ready"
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

// showWaitForPod reports why a pod is not ready and what the operator can do, if the wait takes long. The
// caller's own advice comes last.
func (c *cluster) showWaitForPod(ctx context.Context, p *core.Pod, advice ...string) {
	c.user.showWait(p.Name, func() string {
		lines := []string{c.describe(ctx, p)}
		switch {
		case hasLongBeenUnschedulable(p):
			lines = append(lines, c.adviseOnVolume(ctx, p.Name)...)
		case c.stateOf(ctx, p) == podWaiting && !strings.Contains(lines[0], waitPrefix): // etcdinit's own waits name their cause.
			lines = append(lines, "To find the cause, run "+c.kubectl("describe", "pod", p.Name)+", and "+c.kubectl("logs", p.Name)+".")
		}
		return strings.Join(append(lines, advice...), "\n    ")
	})
}

// adviseOnVolume says where the volume of an unschedulable pod is, and how to do without it.
func (c *cluster) adviseOnVolume(ctx context.Context, pod string) []string {
	claims, err := c.claimsOf(ctx, pod)
	if err != nil {
		return []string{"Cannot read its PVC: " + oneLine(err.Error()) + "."}
	}
	lines := []string{c.locateVolumes(ctx, claims).text}
	if c.task().exists() && slices.ContainsFunc(claims, isBound) {
		lines = append(lines, "If its volume is lost, press Ctrl-C, run "+c.commandLine("replace", pod)+", and repeat this command.")
	}
	return lines
}

// keepWaitingFor reports the wait for a pod that is not ready. It returns an error instead if the pod has failed for good.
func (c *cluster) keepWaitingFor(ctx context.Context, p *core.Pod) error {
	if c.stateOf(ctx, p).hasFailed() {
		return c.podFailedError(ctx, p)
	}
	c.showWaitForPod(ctx, p)
	return nil
}

// podFailedError reports a pod whose containers fail at each retry.
func (c *cluster) podFailedError(ctx context.Context, p *core.Pod) error {
	cause := c.describe(ctx, p)
	mayBeVolume := true
	if failed := failedContainer(p).Name; failed != "" && c.stateOf(ctx, p) != podCrashing {
		o, err := c.readRecentOutput(ctx, p, failed)
		if err == nil && failed == c.task().container {
			cause = o.err().Error()
		}
		isEtcd := failed == c.starter.etcd.Name && failure(p).isCrash()
		mayBeVolume = isEtcd || failure(p).mayConcernVolume() && !o.concernsSnapshot()
	}
	if !mayBeVolume {
		return withHints(p.Name+": "+cause, c.stuckHints("" /* pod */)...)
	}
	return withHints(p.Name+": "+cause, c.stuckHints(p.Name)...)
}

// stuckHints lists the ways out of a command that cannot go on. pod is "" unless its volume may be the cause.
func (c *cluster) stuckHints(pod string) []string {
	hints := []string{"fix the cause, and run the command again"}
	if pod != "" {
		hints = append(hints, "if the volume of "+pod+" is damaged or lost, copy it if you can, and first run "+c.commandLine("replace", pod))
	}
	if c.task().exists() {
		hints = append(hints, "to give up, run "+c.commandLine("cancel"))
	}
	return hints
}
