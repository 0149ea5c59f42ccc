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
	"k8s.io/apimachinery/pkg/util/rand"
)

const (
	// quorumPatience outlasts a DNS cache that has a restarted pod's old address.
	quorumPatience   = 45 * time.Second
	quorumRetryPause = 5 * time.Second
)

// replace is the command replace. It never changes the pod template, because the rollout could stop a healthy
// member while this one is down.
func (c *cluster) replace(ctx context.Context) error {
	name := strings.TrimPrefix(c.options.argument, "pod/")
	if !slices.ContainsFunc(c.pods, func(p *core.Pod) bool { return p.Name == name }) {
		return fmt.Errorf("%q is not a pod of the StatefulSet %s", name, c.set.Name)
	}
	problems := slices.Concat(c.restartProblems(), c.ephemeralProblems())
	if err := cmp.Or(c.unsupportedError("replace", problems), c.checkCanConfirm()); err != nil {
		return err
	}
	if err := c.checkPermissions(ctx, replacePermissions()); err != nil {
		return err
	}
	report, err := c.checkOthers(ctx, name)
	switch {
	case err == nil:
		return c.replaceMember(ctx, name, report)
	case c.task().exists() && ctx.Err() == nil:
		return c.emptyVolumeDuringTask(ctx, name)
	}
	return c.withoutQuorumError(ctx, name, err)
}

func (c *cluster) withoutQuorumError(ctx context.Context, pod string, cause error) error {
	hints := []string{
		"bring back any member that is down but has its data",
		"if the quorum is permanently lost, first run " + c.commandLine("recover") + ", or restore if no volume is intact",
	}
	others := c.podsExcept(pod)
	restarting := filter(others, func(p *core.Pod) bool { return c.stateOf(ctx, p).isRestarting() })
	if len(restarting) > 0 && len(restarting)+len(filter(others, isReady)) > len(c.pods)/2 {
		hints = []string{restarting[0].Name + " is restarting, so wait for a minute, and run the command again"}
	}
	return withHints(fmt.Sprintf("%v\n\nThe volume of %s may hold the last copy of some writes. Nothing was changed.", cause, pod), hints...)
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
		if err == nil && report.hasQuorumWithout([]*core.Pod{c.pod(pod)}, len(ready)) {
			return report, nil
		}
		err = cmp.Or(err, report.unhealthyError(c.pod(pod)))
		if len(ready) <= (len(c.pods)-1)/2 || time.Now().After(deadline) {
			return memberReport{}, err
		}
		c.user.say("  waiting for the other members: %s", oneLine(err.Error()))
		select {
		case <-ctx.Done():
			return memberReport{}, ctx.Err()
		case <-time.After(quorumRetryPause):
		}
	}
}

// checkBeforeDeletion marks the pod, and then fails unless the others keep a quorum, whatever other commands are about to delete.
func (c *cluster) checkBeforeDeletion(ctx context.Context, pod, markKey string) error {
	if err := c.mark(ctx, pod, markKey); err != nil {
		return err
	}
	report, err := c.checkOthers(ctx, pod)
	if err != nil {
		return c.withoutQuorumError(ctx, pod, err)
	}
	if err := c.refresh(ctx); err != nil {
		return err
	}
	return checkQuorumRemains(c.pod(pod), markKey, c.pods, report, time.Now())
}

// confirmDespiteOtherDeletion asks again if another pod's volume is gone at its next restart, as after an interrupted replace.
// That member counts for the quorum now, but may not until this one has caught up. It does not refuse, because the other
// member cannot be replaced first if this one is down.
func (c *cluster) confirmDespiteOtherDeletion(ctx context.Context, d disk, claims []*core.PersistentVolumeClaim, markKey string) error {
	for _, p := range c.podsExcept(d.pod) {
		claim, err := c.terminatingClaim(ctx, p.Name)
		if err != nil {
			return err
		}
		if claim == "" {
			continue
		}
		q := lastCopyQuestion(d, claims, "")
		q.warnings = slices.Insert(q.warnings, 0, "The PVC "+claim+" is already being deleted, so "+p.Name+" loses its data when it restarts. "+
			"If "+d.pod+" is running or can be brought back, answer no, and first run "+c.commandLine("replace", p.Name)+".")
		if err := c.confirm(ctx, q); err != nil {
			return err
		}
		return c.checkBeforeDeletion(ctx, d.pod, markKey)
	}
	return nil
}

// deleteWithQuorum deletes the pod's PVCs and the pod, if the other members still have a quorum.
func (c *cluster) deleteWithQuorum(ctx context.Context, d disk, plan replacement) error {
	markKey := markPrefix + rand.String(5)
	defer c.unmark(ctx, d.pod, markKey)
	if err := c.checkBeforeDeletion(ctx, d.pod, markKey); err != nil {
		return err
	}
	if plan.mayBeUsable {
		if err := c.confirmDespiteOtherDeletion(ctx, d, plan.claims, markKey); err != nil {
			return err
		}
	}
	if err := c.deleteClaims(ctx, plan.claims); err != nil {
		return err
	}
	return c.deletePod(ctx, c.pod(d.pod))
}

// restartEmptyPod restarts a pod that has failed, if the other members still have a quorum. One that has not failed is
// already waiting to join, and a restart would begin that wait again.
func (c *cluster) restartEmptyPod(ctx context.Context, pod string) (hasRestarted bool, err error) {
	if _, err := c.checkOthers(ctx, pod); err != nil {
		return false, c.withoutQuorumError(ctx, pod, err)
	}
	p := c.pod(pod)
	if failure(p) == 0 && !isHeld(p) {
		return false, nil
	}
	return true, c.deletePod(ctx, p)
}

// replaceMember replaces a member while the others have a quorum. It skips the steps that an interrupted run has done.
func (c *cluster) replaceMember(ctx context.Context, pod string, report memberReport) error {
	claims, d, err := c.inspectClaims(ctx, pod)
	if err != nil {
		return err
	}
	plan := planReplacement(&replaceFacts{pod: c.pod(pod), disk: d, claims: claims, report: report})
	deletesVolume := len(plan.claims) > 0
	if deletesVolume && isUnschedulable(c.pod(pod)) {
		plan.question.warnings = append(plan.question.warnings, c.locateVolumes(ctx, claims).text)
	}
	if err := c.confirm(ctx, plan.question); err != nil {
		return err
	}
	hasRestarted := true
	if deletesVolume {
		err = c.deleteWithQuorum(ctx, d, plan)
	} else {
		hasRestarted, err = c.restartEmptyPod(ctx, pod)
	}
	if err != nil {
		return err
	}
	if t := c.task(); t.container == restoreContainer && t.oldCluster == report.ClusterID {
		return c.reportEmptied(pod) // The new pod waits for the restore, and cannot join.
	}
	old := c.pod(pod)
	return c.join(ctx, pod, func(p *core.Pod) bool { return hasRestarted && p.UID == old.UID })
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
