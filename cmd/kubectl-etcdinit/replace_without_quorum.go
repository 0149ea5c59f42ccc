package main

import (
	"context"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
)

// emptyVolumeDuringTask is the command replace without a quorum.
func (c *cluster) emptyVolumeDuringTask(ctx context.Context, pod string) error {
	if err := c.emptyVolume(ctx, pod, func() error { return nil }); err != nil {
		return err
	}
	return c.reportEmptied(pod)
}

// emptyVolume deletes a volume without a quorum, because a restore or a recovery needs every pod to start.
// callerCheck runs with the other checks, before and after the question.
func (c *cluster) emptyVolume(ctx context.Context, pod string, callerCheck func() error) error {
	t := c.task()
	check := func() error {
		if err := c.checkNoEmptyClusterCanStart(ctx, t, pod); err != nil {
			return err
		}
		return callerCheck()
	}
	claims, before, err := c.inspectClaims(ctx, pod)
	if err != nil || isAlreadyEmpty(c.pod(pod), before, claims) {
		return err
	}
	if err := check(); err != nil {
		return err
	}
	q := lastCopyQuestion(before, claims, " without a quorum")
	if isUnschedulable(c.pod(pod)) {
		q.warnings = append(q.warnings, c.locateVolumes(ctx, claims).warning())
	}
	err = c.confirm(ctx, q)
	if err == nil {
		err = c.refresh(ctx)
	}
	if err != nil {
		return err
	}
	if after := c.inspect(ctx, c.pod(pod)); after.isUsable() && !before.isUsable() {
		return withHints("the volume of "+pod+" can now be read, and its data is intact. Nothing was changed", c.finishOrCancelHints()...)
	}
	if err := check(); err != nil {
		return err
	}
	if err := c.deleteClaims(ctx, claims); err != nil {
		return err
	}
	old := c.pod(pod)
	if err := c.deletePod(ctx, old); err != nil {
		return err
	}
	// The PVC exists for as long as its pod, which never ends on a node that is down.
	return c.poll(ctx, func() (bool, error) {
		if !exists(old) || c.pod(pod).UID != old.UID {
			return true, nil
		}
		c.showWaitForPod(ctx, c.pod(pod))
		return false, nil
	})
}

// lastCopyQuestion asks before PVCs are deleted whose data the other members may lack. more continues the action.
func lastCopyQuestion(d disk, claims []*core.PersistentVolumeClaim, more string) question {
	names := claimNames(claims)
	return question{
		action: "delete the PVC " + strings.Join(names, ", ") + more, loss: "all data in that PVC",
		warnings: []string{
			d.String() + ".",
			"The PVC " + names[0] + " may hold the last copy of some writes. If you can, copy it first, for example with a VolumeSnapshot.",
		},
		name: names[0], noun: "PVC",
	}
}

// checkNoEmptyClusterCanStart fails unless something keeps the members from starting empty once the pod's volume is gone.
// During a restore, the task does. A recovery is skipped if there is no data, so there another pod must have some.
func (c *cluster) checkNoEmptyClusterCanStart(ctx context.Context, t task, pod string) error {
	if t.container == recoverContainer {
		hasData, err := c.anotherPodHasUsableData(ctx, pod)
		if err != nil {
			return err
		}
		if !hasData {
			return withHints("no other pod is known to have usable data, so an empty cluster could start. Nothing was changed",
				"bring back any pod that has data", "if no volume is usable, run "+c.commandLine("cancel")+", and then "+c.commandLine("restore"))
		}
	}
	if err := c.refresh(ctx); err != nil {
		return err
	}
	if c.task() != t {
		return c.taskChangedError()
	}
	if !c.isTemplateObserved() || !c.allPodsHaveTask(c.podsExcept(pod)) {
		return withHints("not all pods have restarted for the unfinished "+t.command()+". Nothing was changed",
			"first run "+c.commandLine(t.command())+" again")
	}
	return nil
}

// allPodsHaveTask reports whether each of the pods has the StatefulSet's procedure, or will return with it.
func (c *cluster) allPodsHaveTask(pods []*core.Pod) bool {
	return !slices.ContainsFunc(pods, func(p *core.Pod) bool { return isLive(p) && taskOf(&p.Spec).container != c.task().container })
}

func (c *cluster) anotherPodHasUsableData(ctx context.Context, pod string) (bool, error) {
	disks, err := c.inspectAll(ctx, c.podsExcept(pod))
	if err != nil {
		return false, err
	}
	for _, d := range filter(disks, disk.isUsable) {
		claim, err := c.terminatingClaim(ctx, d.pod)
		if claim == "" {
			return err == nil, err
		}
	}
	return false, nil
}

func (c *cluster) reportEmptied(pod string) error {
	c.user.say("%s has an empty volume. To continue, run %s.", pod, c.commandLine(c.task().command()))
	return nil
}

// isAlreadyEmpty reports whether a new PVC would be no better than the pod's present one.
func isAlreadyEmpty(p *core.Pod, d disk, claims []*core.PersistentVolumeClaim) bool {
	if !slices.ContainsFunc(claims, isBound) {
		return true
	}
	return d.isEmpty() && failure(p) != statusWriteFailed && !slices.ContainsFunc(claims, isTerminating)
}
