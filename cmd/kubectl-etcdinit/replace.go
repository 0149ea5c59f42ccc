package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
)

const (
	// quorumPatience outlasts a DNS cache that has a restarted pod's old address.
	quorumPatience   = 45 * time.Second
	quorumRetryPause = 5 * time.Second
	// joinAttempts allows for the pod's own etcdinit, which may be using the data directory or the peer port.
	joinAttempts = 5
)

var errNoQuorum = errors.New("the other members have no quorum")

// replace is the command replace. It never changes the pod template, because the rollout could stop a healthy
// member while this one is down.
func (c *cluster) replace(ctx context.Context) error {
	name := strings.TrimPrefix(c.options.argument, "pod/")
	if !slices.ContainsFunc(c.pods, func(p *core.Pod) bool { return p.Name == name }) {
		return fmt.Errorf("%q is not a pod of the StatefulSet %s", name, c.set.Name)
	}
	problems := c.restartProblems()
	if err := c.starter.checkEphemeralMounts(); err != nil {
		problems = append(problems, err.Error()+".")
	}
	if err := cmp.Or(c.unsupportedError("replace", problems), c.checkCanConfirm()); err != nil {
		return err
	}
	if err := c.checkPermissions(ctx, podPermissions(), []permission{"delete persistentvolumeclaims"}); err != nil {
		return err
	}
	report, err := c.checkOthers(ctx, name)
	switch {
	case err == nil:
		return c.replaceMember(ctx, name, report)
	case c.task().exists() && ctx.Err() == nil:
		return c.emptyVolumeDuringTask(ctx, name)
	}
	return c.withoutQuorumError(name, err)
}

func (c *cluster) withoutQuorumError(pod string, cause error) error {
	return withHints(fmt.Sprintf("%v\n\nThe volume of %s may hold the last copy of some writes. Nothing was changed.", cause, pod),
		"bring back any member that is down but has its data",
		"if the quorum is permanently lost, first run "+c.commandLine("recover")+", or restore if no volume is intact")
}

// checkOthers fails unless etcd reports that the members have a quorum without the pod. Readiness is not enough,
// because a probe may lag, or may not need a quorum.
func (c *cluster) checkOthers(ctx context.Context, pod string) (memberReport, error) {
	deadline := time.Now().Add(quorumPatience)
	for {
		if err := c.refresh(ctx); err != nil {
			return memberReport{}, err
		}
		ready := filter(c.podsExcept(pod), isReady)
		if len(ready) == 0 {
			return memberReport{}, errors.New("no other pod is ready")
		}
		report, err := c.askMembers(ctx, ready[0].Name)
		if err == nil && report.hasQuorumWithout(c.pod(pod), len(ready)) {
			return report, nil
		}
		err = cmp.Or(err, errNoQuorum)
		if len(ready) <= (len(c.pods)-1)/2 || time.Now().After(deadline) {
			return memberReport{}, err
		}
		c.user.showWait("the other members", err.Error)
		select {
		case <-ctx.Done():
			return memberReport{}, ctx.Err()
		case <-time.After(quorumRetryPause):
		}
	}
}

// replaceMember replaces a member while the others have a quorum. It skips the steps that an interrupted run has done.
func (c *cluster) replaceMember(ctx context.Context, pod string, report memberReport) error {
	claims, d, err := c.inspectClaims(ctx, pod)
	if err != nil {
		return err
	}
	isLearner := slices.ContainsFunc(report.Members, func(m member) bool {
		return m.isLearner() && m.runsIn(c.pod(pod)) && (d.Kind == diskInUse || d.Kind == diskValid && d.MemberID == m.ID)
	})
	isLearner = isLearner && !slices.ContainsFunc(claims, isTerminating)
	q := question{action: "join " + pod + " to the cluster as a new member", loss: "nothing"}
	if isLearner || c.isAlreadyEmpty(d, claims) {
		claims = nil
	} else {
		q.action = "delete the PVC " + strings.Join(claimNames(claims), ", ") + ", and " + q.action
		q.loss = "the data in that PVC; the other members have a quorum, so they have all acknowledged writes"
		q.warnings = []string{d.String() + "."}
	}
	if err := c.confirm(ctx, q); err != nil {
		return err
	}
	if report, err = c.checkOthers(ctx, pod); err != nil {
		return c.withoutQuorumError(pod, err)
	}
	if err := c.deleteClaims(ctx, claims); err != nil {
		return err
	}
	// An empty member that has not failed is already waiting to join, and a restart would begin that wait again.
	old := c.pod(pod)
	mustRestart := len(claims) > 0 || failure(old) != 0 || isHeld(old)
	if mustRestart {
		if err := c.deletePod(ctx, old); err != nil {
			return err
		}
	}
	if t := c.task(); t.container == restoreContainer && t.oldCluster == report.ClusterID {
		return c.reportEmptied(pod) // The new pod waits for the restore, and cannot join.
	}
	return c.join(ctx, pod, func(p *core.Pod) bool { return mustRestart && p.UID == old.UID })
}

// inspectClaims returns the pod's PVCs, and what they contain.
func (c *cluster) inspectClaims(ctx context.Context, pod string) ([]*core.PersistentVolumeClaim, disk, error) {
	claims, err := c.claimsOf(ctx, pod)
	if err != nil {
		return nil, disk{}, err
	}
	disks, err := c.inspectAll(ctx, []*core.Pod{c.pod(pod)})
	return claims, disks[0], err
}

func isTerminating(claim *core.PersistentVolumeClaim) bool { return claim.DeletionTimestamp != nil }

// isAlreadyEmpty reports whether a new PVC would be no better than the pod's present one.
func (c *cluster) isAlreadyEmpty(d disk, claims []*core.PersistentVolumeClaim) bool {
	wasEverBound := func(claim *core.PersistentVolumeClaim) bool { return claim.Spec.VolumeName != "" }
	if !slices.ContainsFunc(claims, wasEverBound) {
		return true
	}
	return d.isEmpty() && failure(c.pod(d.pod)) != statusWriteFailed && !slices.ContainsFunc(claims, isTerminating)
}

// join makes the pod's member a voter. isOutgoing selects the pod that was just deleted.
func (c *cluster) join(ctx context.Context, pod string, isOutgoing func(*core.Pod) bool) error {
	// With --if-running=replace, the pod joins by itself. Otherwise it refuses to start.
	hasRefused := false
	err := c.poll(ctx, func() (bool, error) {
		p := c.pod(pod)
		if isLive(p) && !isOutgoing(p) {
			hasRefused = failure(p) == statusUnsafe
			if hasRefused || runsEtcd(p) || isReady(p) {
				return true, nil
			}
			if failure(p).needsHuman() {
				return false, withHints(pod+": "+c.describe(ctx, p), "fix the cause, and run the command again")
			}
		}
		c.user.showWait(pod, func() string { return c.describe(ctx, p) })
		return false, nil
	})
	if err != nil {
		return err
	}
	if hasRefused {
		c.user.say("Adding %s to the cluster as a learner.", pod)
		if err := c.runJoinStep(ctx, pod, "init"); err != nil {
			return err
		}
	}
	if err := c.runJoinStep(ctx, pod, "promote", "--wait"); err != nil {
		return err
	}
	err = c.poll(ctx, func() (bool, error) {
		c.user.showWait(pod, func() string { return c.describe(ctx, c.pod(pod)) })
		return isReady(c.pod(pod)), nil
	})
	if err != nil {
		return err
	}
	c.user.say("%s is a voting member.", pod)
	if c.task().exists() {
		c.user.say("The StatefulSet still has an unfinished %s. To finish it, run %s.", c.task().command(), c.commandLine(c.task().command()))
	}
	return nil
}

// runJoinStep runs init or promote in the pod, with the permission to replace its old member at once.
func (c *cluster) runJoinStep(ctx context.Context, pod string, command ...string) error {
	allowReplacing := func(container *core.Container) {
		setSetting(container, "if-running", "replace")
		setSetting(container, "replace-after", "0s")
		setSetting(container, "timeout", "0")
	}
	for attempt := 1; ; attempt++ {
		o, err := c.runInPod(ctx, pod, allowReplacing, command...)
		if err == nil && o.status.isRetryable() && attempt < joinAttempts {
			continue
		}
		if err = cmp.Or(err, o.err()); err != nil {
			return withHints(pod+" has not joined: "+err.Error(), "fix the cause, and run the command again")
		}
		return nil
	}
}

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
	names := claimNames(claims)
	err = c.confirm(ctx, question{
		action: "delete the PVC " + strings.Join(names, ", ") + " without a quorum", loss: "all data in that PVC",
		warnings: []string{
			before.String() + ".",
			"The PVC " + names[0] + " may hold the last copy of some writes. If you can, copy it first, for example with a VolumeSnapshot.",
		},
		name: names[0], noun: "PVC",
	})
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
	if err := c.deletePod(ctx, c.pod(pod)); err != nil {
		return err
	}
	return c.reportEmptied(pod)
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
