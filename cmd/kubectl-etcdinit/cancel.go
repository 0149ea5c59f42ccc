package main

import (
	"cmp"
	"context"
	"slices"
	"time"

	core "k8s.io/api/core/v1"
)

// execCheckInterval limits how many ephemeral containers cancel adds while it waits for etcd in a pod that runs etcdinit exec.
const execCheckInterval = 10 * time.Second

// cancel is the command cancel. It also continues a cancel that was interrupted after it had removed the task.
func (c *cluster) cancel(ctx context.Context) error { return c.cancelTask(ctx, c.task()) }

// cancelTask fails if the StatefulSet has another task by now.
func (c *cluster) cancelTask(ctx context.Context, unfinished task) error {
	if err := c.refresh(ctx); err != nil {
		return err
	}
	if c.task() != unfinished {
		return c.taskChangedError()
	}
	if !unfinished.exists() && !slices.ContainsFunc(c.pods, needsCancel) {
		c.user.say("There is no unfinished restore or recovery.")
		return nil
	}
	if err := c.checkPermissions(ctx, taskPermissions()); err != nil {
		return err
	}
	disks, err := c.inspectAll(ctx, c.pods)
	if err == nil {
		disks, err = c.confirmTerminatingClaims(ctx, disks)
	}
	if err == nil {
		err = c.guardEmptyVolumes(ctx, disks)
	}
	if err != nil {
		return err
	}
	hasReplacedData := c.hasReplacedData(ctx, unfinished)
	if c.allPodsReady() {
		if err := c.awaitAvailable(ctx); err != nil {
			return err
		}
	}
	if err := c.replaceTask(ctx, unfinished, additions{}); err != nil {
		return err
	}
	c.user.say("The StatefulSet is as it was.")
	c.warnOfRolloutUndo()
	if err := c.restartInOrder(ctx, disks); err != nil {
		return err
	}
	if hasReplacedData || c.hasLeftOldCluster(ctx, unfinished, disks) {
		c.user.warn("It was too late to cancel, because the members had already replaced their data. Check your keys, compare them with "+
			"%s, and run %s before you start the clients.", c.commandLine("snapshot", "list"), c.commandLine("snapshot", "save"))
	}
	c.user.say("To see when the pods are ready, run %s.", c.commandLine("status"))
	return nil
}

// needsCancel reports whether a rollout would not get past the pod, once the template has no task.
func needsCancel(p *core.Pod) bool {
	return isHeld(p) || isLive(p) && !isReady(p) && taskOf(&p.Spec).exists()
}

// guardEmptyVolumes holds the pods that may be empty until restartInOrder releases them. Without the task, such a pod
// could start a separate cluster while no member with data is running. If there is no such member, the user must agree.
func (c *cluster) guardEmptyVolumes(ctx context.Context, disks []disk) error {
	mayBeEmpty := filter(disks, func(d disk) bool { return !d.hasData() })
	allHaveData := len(disks) > 0 && len(mayBeEmpty) == 0 // Without replicas, no volume can be read.
	if !allHaveData && !slices.ContainsFunc(disks, disk.isIntact) {
		q := question{
			action: "cancel, although no volume is known to have intact data",
			loss:   "nothing now, but clients could then write to an empty cluster",
		}
		for _, d := range disks {
			q.warnings = append(q.warnings, d.String()+".")
		}
		if slices.ContainsFunc(disks, disk.hasCommitted) {
			q.warnings = append(q.warnings, "A member that has committed cannot start until the procedure is finished.")
		}
		q.warnings = append(q.warnings, "If all volumes are empty, an empty cluster can start, unless the members restore automatically "+
			"or wait with manual://.")
		return c.confirm(ctx, q)
	}
	for _, d := range mayBeEmpty {
		if p := c.pod(d.pod); isLive(p) && needsCancel(p) {
			if err := c.hold(ctx, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// restartInOrder restarts the pods that still wait with a task: first those with data, and then the others.
func (c *cluster) restartInOrder(ctx context.Context, disks []disk) error {
	for _, d := range filter(disks, disk.hasData) {
		if p := c.pod(d.pod); needsCancel(p) {
			if err := c.deletePod(ctx, p); err != nil {
				return err
			}
		}
	}
	for _, d := range filter(disks, func(d disk) bool { return d.isIntact() || d.hasCommitted() }) {
		if err := c.awaitSurvivor(ctx, d.pod); err != nil {
			return err
		}
	}
	for _, p := range filter(c.pods, needsCancel) {
		if err := c.deletePod(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// awaitSurvivor waits until etcd runs in a pod with data, or until that pod refuses to start it.
func (c *cluster) awaitSurvivor(ctx context.Context, pod string) error {
	var checkedAt time.Time
	return c.poll(ctx, func() (bool, error) {
		p := c.pod(pod)
		switch {
		case !isLive(p), needsCancel(p) && !runsEtcd(p):
		case runsEtcd(p):
			return true, nil
		case failure(p).needsHuman(), failure(p) == statusWriteFailed:
			c.user.warn("%s: %s", pod, c.describe(ctx, p))
			return true, nil
		case c.starter.isExec() && isRunning(p, c.starter.etcd.Name) && time.Since(checkedAt) > execCheckInterval:
			checkedAt = time.Now()
			if c.inspect(ctx, p).Kind == diskInUse {
				return true, nil
			}
		}
		c.user.showWait(pod, func() string { return c.describe(ctx, p) })
		return false, nil
	})
}

// hasReplacedData reports whether a pod has printed that it completed the task. A log that cannot be read must not prevent a cancel.
func (c *cluster) hasReplacedData(ctx context.Context, t task) bool {
	restored, restoreErr := c.restoredCluster(ctx, t)
	recovered, recoverErr := c.recoveryResult(ctx, t)
	if err := cmp.Or(restoreErr, recoverErr); err != nil {
		c.user.warn("Cannot check whether the members have already replaced their data.")
	}
	return restored != "" || recovered != nil
}

// hasLeftOldCluster reports whether the members completed the task just before they were restarted.
func (c *cluster) hasLeftOldCluster(ctx context.Context, t task, before []disk) bool {
	var running []disk
	for _, d := range before {
		if t.oldCluster != "" && d.ClusterID == t.oldCluster && !failure(c.pod(d.pod)).needsHuman() {
			running = append(running, disk{pod: d.pod, Kind: diskInUse})
		}
	}
	id := c.runningClusterID(ctx, running[:min(len(running), 1)])
	return id != "" && id != t.oldCluster
}
