package podstate

import (
	"cmp"
	"slices"
	"time"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

// Exists reports whether p is a pod, and not only the name of a missing one.
func Exists(p *core.Pod) bool { return p.UID != "" }

// IsLive reports whether the pod exists, and is not being deleted.
func IsLive(p *core.Pod) bool { return Exists(p) && p.DeletionTimestamp == nil }

// Condition returns one of the pod's conditions, or the zero value.
func Condition(p *core.Pod, kind core.PodConditionType) core.PodCondition {
	if i := slices.IndexFunc(p.Status.Conditions, func(c core.PodCondition) bool { return c.Type == kind }); i >= 0 {
		return p.Status.Conditions[i]
	}
	return core.PodCondition{}
}

// IsReady reports whether the pod is ready, and is not being deleted.
func IsReady(p *core.Pod) bool {
	return IsLive(p) && HasReadyCondition(p)
}

// HasReadyCondition reports whether the StatefulSet's status counts the pod as ready. Unlike IsReady, that includes a
// terminating pod, which keeps the condition while its preStop hook runs.
func HasReadyCondition(p *core.Pod) bool {
	return Condition(p, core.PodReady).Status == core.ConditionTrue
}

// IsUnschedulable reports whether the scheduler has found no node for the pod.
func IsUnschedulable(p *core.Pod) bool {
	return Condition(p, core.PodScheduled).Status == core.ConditionFalse
}

// ContainerStatus returns the status of any kind of container, or the zero value.
func ContainerStatus(p *core.Pod, container string) core.ContainerStatus {
	all := slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses, p.Status.EphemeralContainerStatuses)
	if i := slices.IndexFunc(all, func(s core.ContainerStatus) bool { return s.Name == container }); i >= 0 {
		return all[i]
	}
	return core.ContainerStatus{}
}

// IsRunning reports whether the container was running when the kubelet last reported.
func IsRunning(p *core.Pod, container string) bool {
	return ContainerStatus(p, container).State.Running != nil
}

// RunTime returns how long the container has been running, or 0.
func RunTime(p *core.Pod, container string) time.Duration {
	if running := ContainerStatus(p, container).State.Running; running != nil {
		return time.Since(running.StartedAt.Time)
	}
	return 0
}

// LastRun returns how a container's latest run has ended, or nil if it is running or has not started.
func LastRun(p *core.Pod, container string) *core.ContainerStateTerminated {
	status := ContainerStatus(p, container)
	if status.State.Running != nil {
		return nil
	}
	return cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
}

// HasSucceeded reports whether the container's latest run has ended with status 0.
func HasSucceeded(p *core.Pod, container string) bool {
	run := LastRun(p, container)
	return run != nil && run.ExitCode == 0
}

// FailedContainer returns the status of the task's container or the starter whose latest run has failed, or the zero value.
func FailedContainer(p *core.Pod) core.ContainerStatus {
	containers := []string{podspec.TaskOf(&p.Spec).Container, podspec.CopyContainer, podspec.InspectContainer}
	if s := podspec.FindStarter(&p.Spec); s != nil {
		containers = append(containers, s.Container.Name)
	}
	for _, container := range containers {
		if run := LastRun(p, container); run != nil && run.ExitCode != 0 {
			return ContainerStatus(p, container)
		}
	}
	return core.ContainerStatus{}
}

// Failure returns the exit status with which the pod's task or starter has last failed, or 0.
func Failure(p *core.Pod) output.Status {
	if run := LastRun(p, FailedContainer(p).Name); run != nil {
		return output.Status(run.ExitCode)
	}
	return 0
}

// HasStartedTask reports whether the pod's task has started, so that the pod has mounted its volume.
func HasStartedTask(p *core.Pod) bool {
	container := podspec.TaskOf(&p.Spec).Container
	return IsRunning(p, container) || LastRun(p, container) != nil
}
