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
)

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

// confirmDespiteOtherDeletion asks again if another pod's volume is gone at its next restart, as after an interrupted replace.
// That member counts for the quorum now, but may not until this one has caught up. It does not refuse, because the other
// member cannot be replaced first if this one is down.
func (c *cluster) confirmDespiteOtherDeletion(ctx context.Context, d disk, claims []*core.PersistentVolumeClaim) error {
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
		if _, err := c.checkOthers(ctx, d.pod); err != nil {
			return c.withoutQuorumError(d.pod, err)
		}
		break
	}
	return nil
}

// replaceMember replaces a member while the others have a quorum. It skips the steps that an interrupted run has done.
func (c *cluster) replaceMember(ctx context.Context, pod string, report memberReport) error {
	claims, d, err := c.inspectClaims(ctx, pod)
	if err != nil {
		return err
	}
	own := report.memberIn(c.pod(pod))
	isJoining := own.isLearner() && (d.Kind == diskInUse || d.Kind == diskValid && d.MemberID == own.ID)
	hasOtherCluster := d.ClusterID != "" && d.ClusterID != report.ClusterID || own.Standing == "another cluster"
	q := question{action: "join " + pod + " to cluster " + report.ClusterID + " as a new member", loss: "nothing"}
	switch {
	case c.isAlreadyEmpty(d, claims), isJoining && !slices.ContainsFunc(claims, isTerminating):
		claims = nil
	case hasOtherCluster:
		q = lastCopyQuestion(d, claims, ", and "+q.action)
		q.warnings = append(q.warnings, pod+" has another cluster's data. Check that the other members run the cluster that you want to keep.")
	default:
		q.action = "delete the PVC " + strings.Join(claimNames(claims), ", ") + ", and " + q.action
		q.loss = "the data in that PVC; the other members have a quorum, so they have all writes that their cluster has acknowledged"
		q.warnings = []string{d.String() + "."}
	}
	if err := c.confirm(ctx, q); err != nil {
		return err
	}
	if report, err = c.checkOthers(ctx, pod); err != nil {
		return c.withoutQuorumError(pod, err)
	}
	mayBeUsable := (d.isIntact() || d.isUnread()) && !hasOtherCluster
	if mayBeUsable && len(claims) > 0 && !slices.ContainsFunc(claims, isTerminating) {
		if err := c.confirmDespiteOtherDeletion(ctx, d, claims); err != nil {
			return err
		}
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
