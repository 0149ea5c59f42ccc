package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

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

// failedContainer returns the status of the task's container or the starter whose latest run has failed, or the zero value.
func failedContainer(p *core.Pod) core.ContainerStatus {
	containers := []string{taskOf(&p.Spec).container, copyContainer, inspectContainer}
	if s := findStarter(&p.Spec); s != nil {
		containers = append(containers, s.container.Name)
	}
	for _, container := range containers {
		if run := lastRun(p, container); run != nil && run.ExitCode != 0 {
			return containerStatus(p, container)
		}
	}
	return core.ContainerStatus{}
}

// failure returns the exit status with which the pod's task or starter has last failed, or 0.
func failure(p *core.Pod) exitStatus {
	if run := lastRun(p, failedContainer(p).Name); run != nil {
		return exitStatus(run.ExitCode)
	}
	return 0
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
