package main

import (
	"context"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
)

// emptyVolumeDuringTask deletes a volume without a quorum, because a restore or a recovery needs every pod to start.
func (c *cluster) emptyVolumeDuringTask(ctx context.Context, pod string) error {
	t := c.task()
	claims, before, err := c.inspectClaims(ctx, pod)
	if err != nil {
		return err
	}
	if c.isAlreadyEmpty(before, claims) {
		return c.reportEmptied(pod)
	}
	if err := c.checkNoEmptyClusterCanStart(ctx, t, pod); err != nil {
		return err
	}
	err = c.confirm(ctx, lastCopyQuestion(before, claims, " without a quorum"))
	if err == nil {
		err = c.refresh(ctx)
	}
	if err != nil {
		return err
	}
	if after := c.inspect(ctx, c.pod(pod)); after.isIntact() && !before.isIntact() {
		return withHints("the volume of "+pod+" can now be read, and its data is intact. Nothing was changed", c.finishOrCancelHints()...)
	}
	if err := c.checkNoEmptyClusterCanStart(ctx, t, pod); err != nil {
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
	err = c.poll(ctx, func() (bool, error) {
		if !exists(old) || c.pod(pod).UID != old.UID {
			return true, nil
		}
		c.user.showWait(pod, func() string { return c.describe(ctx, c.pod(pod)) })
		return false, nil
	})
	if err != nil {
		return err
	}
	return c.reportEmptied(pod)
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
	lacksTask := func(p *core.Pod) bool { return isLive(p) && taskOf(&p.Spec).container != t.container }
	if !c.isTemplateObserved() || slices.ContainsFunc(c.podsExcept(pod), lacksTask) {
		return withHints("not all pods have restarted for the unfinished "+t.command()+". Nothing was changed",
			"first run "+c.commandLine(t.command())+" again")
	}
	return nil
}

func (c *cluster) anotherPodHasUsableData(ctx context.Context, pod string) (bool, error) {
	disks, err := c.inspectAll(ctx, c.podsExcept(pod))
	if err != nil {
		return false, err
	}
	for _, d := range filter(disks, disk.isIntact) {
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
