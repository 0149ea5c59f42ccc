package main

import (
	"cmp"
	"context"
	"slices"
	"time"

	core "k8s.io/api/core/v1"
)

const (
	// execCheckInterval limits how many ephemeral containers cancel adds while it waits for etcd in a pod that runs etcdinit exec.
	execCheckInterval = 10 * time.Second
	// startTime is how long an etcd that is not ready must have been running, because one that crashes runs for a moment too.
	startTime = 5 * time.Second
)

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
	check := c.beginFateCheck(ctx, unfinished, disks)
	if err := c.poll(ctx, func() (bool, error) { return !c.allPodsReady() || c.isMinReadyOver(), nil }); err != nil {
		return err
	}
	if err := c.replaceTask(ctx, unfinished, additions{}); err != nil {
		return err
	}
	c.user.say("The StatefulSet is as it was.")
	c.warnOfRolloutUndo()
	if err := c.restartInOrder(ctx, disks); err != nil {
		c.reportFate(check, check.fateSoFar()) // Pods that still have the task can complete it.
		return withHints(err.Error(), "members may stay down, or may still replace their data, until you run "+c.commandLine("cancel")+" again")
	}
	c.reportFate(check, c.endFateCheck(ctx, check))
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
	if q, mustAsk := questionBeforeCancel(disks); mustAsk {
		if err := c.confirm(ctx, q); err != nil {
			return err
		}
		return c.releaseAll(ctx)
	}
	for _, d := range filter(disks, func(d disk) bool { return !d.hasData() }) {
		if p := c.pod(d.pod); isLive(p) && needsCancel(p) {
			if err := c.hold(ctx, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// questionBeforeCancel returns a question if a volume may be empty, and etcd is not known to be able to run on any.
func questionBeforeCancel(disks []disk) (q question, mustAsk bool) {
	allHaveData := len(disks) > 0 && len(filter(disks, disk.hasData)) == len(disks) // Without replicas, no volume can be read.
	if allHaveData || slices.ContainsFunc(disks, disk.isUsable) {
		return question{}, false
	}
	q = emptyClusterQuestion("cancel, although no volume is known to have intact data")
	for _, d := range disks {
		q.warnings = append(q.warnings, d.String()+".")
	}
	if slices.ContainsFunc(disks, disk.hasCommitted) {
		q.warnings = append(q.warnings, "A member that has committed cannot start until the procedure is finished.")
	}
	q.warnings = append(q.warnings, "If all volumes are empty, an empty cluster can start, unless the members restore automatically "+
		"or wait with manual://.")
	return q, true
}

func emptyClusterQuestion(action string) question {
	return question{action: action, loss: "nothing now, but clients could then write to an empty cluster"}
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
	etcdRuns, err := c.awaitSurvivors(ctx, filter(disks, func(d disk) bool { return d.isIntact() || d.hasCommitted() }))
	if err != nil {
		return err
	}
	if !etcdRuns && slices.ContainsFunc(c.pods, isHeld) {
		if err := c.confirm(ctx, emptyClusterQuestion("restart the pods that may be empty, although etcd runs in no other pod")); err != nil {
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

// survivor is a pod with data, for whose etcd cancel waits.
type survivor struct {
	pod          string
	isSettled    bool // etcd runs in it, or cannot do so
	runningSince time.Time
	inspectedAt  time.Time
}

// awaitSurvivors waits until each pod with data runs etcd, or cannot do so. It reports whether any does.
func (c *cluster) awaitSurvivors(ctx context.Context, disks []disk) (etcdRuns bool, err error) {
	var survivors []*survivor
	for _, d := range disks {
		survivors = append(survivors, &survivor{pod: d.pod})
	}
	err = c.poll(ctx, func() (bool, error) {
		for _, s := range survivors {
			p := c.pod(s.pod)
			state := c.stateOf(ctx, p)
			lacksNode := state == podUnreachable || state == podStuckTerminating || hasLongBeenUnschedulable(p)
			isNeeded := !etcdRuns && slices.ContainsFunc(c.pods, isHeld)
			switch {
			case c.hasStartedEtcd(ctx, s, state):
				s.isSettled, etcdRuns = true, true
			case state.hasFailed(), lacksNode && !isNeeded:
				c.user.warn("%s: %s", s.pod, c.describe(ctx, p))
				s.isSettled = true
			case lacksNode: // etcd may still be serving there, so only the user can decide to go on.
				c.showWaitForPod(ctx, p, "To go on without it, press Ctrl-C, and run "+c.commandLine("cancel")+" again.")
			default:
				c.showWaitForPod(ctx, p)
			}
		}
		survivors = filter(survivors, func(s *survivor) bool { return !s.isSettled })
		return len(survivors) == 0, nil
	})
	return etcdRuns, err
}

func (c *cluster) hasStartedEtcd(ctx context.Context, s *survivor, state podState) bool {
	p := c.pod(s.pod)
	if !state.mayRunEtcd() || !isRunning(p, c.starter.etcd.Name) {
		s.runningSince = time.Time{}
		return false
	}
	s.runningSince = cmp.Or(s.runningSince, time.Now())
	if state != podReady && time.Since(s.runningSince) < startTime {
		return false
	}
	if runsEtcd(p, state) || time.Since(s.inspectedAt) < execCheckInterval {
		return runsEtcd(p, state)
	}
	s.inspectedAt = time.Now()
	return c.inspect(ctx, p).Kind == diskInUse
}
