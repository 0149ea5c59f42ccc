package main

import (
	"slices"
	"time"

	core "k8s.io/api/core/v1"
)

const (
	// restartTime is how long a healthy pod may take to become ready, apart from the initial delay of its probe.
	restartTime = 2 * time.Minute
	// killTime is how long a kubelet may take to remove a pod after its grace period.
	killTime = 15 * time.Second
	// provisioningTime is how long a new pod may be unschedulable because its volume does not exist yet.
	provisioningTime = 15 * time.Second

	// restartsUntilCrashing allows for a reboot and for one kill. The kubelet's back-off makes that about 15 seconds.
	restartsUntilCrashing = 2
	// restartsUntilFailing is higher, because a failed read or download is often temporary. It takes about 70 seconds.
	restartsUntilFailing = 4
	// crashTime is longer than etcd runs before a crash at its start. A liveness probe that needs a quorum, or a reboot,
	// stops a healthy etcd with a similar exit status, but later.
	crashTime = 20 * time.Second
)

// nodeState is what is known about a pod's node.
type nodeState int

const (
	nodeUnread   nodeState = iota // the user may not read nodes, or the request has failed
	nodeResponds                  // its kubelet reports to the API server
	nodeUnreachable
)

// podState is what a pod is doing, and whether it can go on without the operator.
type podState int

const (
	podMissing podState = iota
	// podHeld is deleted, but cancel keeps it from being replaced.
	podHeld
	// podUnreachable is on a node that does not respond. The statuses of its containers are stale, and etcd may still be serving.
	podUnreachable
	podTerminating
	// podStuckTerminating has outlasted its grace period.
	podStuckTerminating
	podReady
	podUnschedulable
	// podRefused has an etcdinit that will refuse to start etcd at each retry.
	podRefused
	// podKeepsFailing has an etcdinit that has failed several times, for a cause that might have been temporary.
	podKeepsFailing
	// podCrashing has an etcd that keeps exiting. etcdinit does not read the database's pages, so it lets etcd start.
	podCrashing
	// podRestarting has not failed, and has not yet had the time to become ready.
	podRestarting
	// podWaiting is any other pod, such as one that waits for its peers, a quorum, its image or a retry.
	podWaiting
)

// classify returns the state of a pod. All descriptions, inspections and waits rely on it.
func classify(p *core.Pod, node nodeState, now time.Time) podState {
	status := failure(p)
	switch {
	case !exists(p):
		return podMissing
	case !isLive(p) && isHeld(p):
		return podHeld
	case isReady(p):
		return podReady
	case node == nodeUnreachable, node == nodeUnread && wasMarkedUnready(p):
		return podUnreachable
	case !isLive(p) && now.Sub(p.DeletionTimestamp.Time) > killTime: // The timestamp is the end of the grace period.
		return podStuckTerminating
	case !isLive(p):
		return podTerminating
	case isUnschedulable(p):
		return podUnschedulable
	case status.needsHuman():
		return podRefused
	case etcdKeepsCrashing(p, now):
		return podCrashing
	case status != 0 && !status.dependsOnOthers() && failedContainer(p).RestartCount >= restartsUntilFailing:
		return podKeepsFailing
	case status == 0 && !hasRestartedContainer(p) && now.Sub(p.CreationTimestamp.Time) < restartTime+readinessDelay(p):
		return podRestarting
	}
	return podWaiting
}

// hasFailed reports whether waiting for the pod is pointless, because its containers fail at each retry.
func (s podState) hasFailed() bool {
	return s == podRefused || s == podKeepsFailing || s == podCrashing
}

// isRestarting reports whether the pod is in one of the states that every rollout passes through.
func (s podState) isRestarting() bool { return s == podTerminating || s == podRestarting }

// mayRunEtcd reports whether a running container of etcd counts. In the other states, it is stale or about to stop.
func (s podState) mayRunEtcd() bool { return s == podReady || s == podRestarting || s == podWaiting }

// wasMarkedUnready reports whether the node controller, and not the kubelet, has made the pod unready. That controller's
// MarkPodsNotReady changes only the condition Ready, so this shows only in a pod that was ready.
func wasMarkedUnready(p *core.Pod) bool {
	isClosed := func(gate core.PodReadinessGate) bool {
		return condition(p, gate.ConditionType).Status != core.ConditionTrue
	}
	return condition(p, core.PodReady).Status == core.ConditionFalse && condition(p, core.ContainersReady).Status == core.ConditionTrue &&
		!slices.ContainsFunc(p.Spec.ReadinessGates, isClosed)
}

func etcdKeepsCrashing(p *core.Pod, now time.Time) bool {
	s := findStarter(&p.Spec)
	if s == nil {
		return false
	}
	status := containerStatus(p, s.etcd.Name)
	run := lastRun(p, s.etcd.Name)
	if running := status.State.Running; running != nil && now.Sub(running.StartedAt.Time) < crashTime {
		run = status.LastTerminationState.Terminated // A container that crashes at each start runs for a moment in between.
	}
	if run == nil || status.RestartCount < restartsUntilCrashing {
		return false
	}
	return exitStatus(run.ExitCode).isCrash() && run.FinishedAt.Sub(run.StartedAt.Time) < crashTime
}

func hasRestartedContainer(p *core.Pod) bool {
	statuses := slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses)
	return slices.ContainsFunc(statuses, func(s core.ContainerStatus) bool { return s.RestartCount > 0 })
}

func readinessDelay(p *core.Pod) time.Duration {
	if s := findStarter(&p.Spec); s != nil && s.etcd.ReadinessProbe != nil {
		return time.Duration(s.etcd.ReadinessProbe.InitialDelaySeconds) * time.Second
	}
	return 0
}

// hasLongBeenUnschedulable allows for a new pod, which is unschedulable until its volume is provisioned.
func hasLongBeenUnschedulable(p *core.Pod) bool {
	return isLive(p) && isUnschedulable(p) && time.Since(p.CreationTimestamp.Time) > provisioningTime
}

// runsEtcd reports whether etcd is known to be running in a pod with this state. With exec, a running container does not show that.
func runsEtcd(p *core.Pod, state podState) bool {
	s := findStarter(&p.Spec)
	if s == nil || !state.mayRunEtcd() {
		return false
	}
	if s.isExec() {
		return state == podReady && hasProbe(&s.etcd)
	}
	return isRunning(p, s.etcd.Name)
}

func hasProbe(c *core.Container) bool { return c.ReadinessProbe != nil || c.StartupProbe != nil }
