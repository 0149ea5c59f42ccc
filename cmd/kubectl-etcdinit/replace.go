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
	text := fmt.Sprintf("%v\n\nThe volume of %s may hold the last copy of some writes. Nothing was changed.", cause, pod)
	if restarting := c.restartingPodsExcept(ctx, pod); len(restarting) > 0 {
		return withHints(text, restarting[0].Name+" is restarting, so wait until it is ready, and run the command again")
	}
	return withHints(text, "bring back any member that is down but has its data",
		"if the quorum is permanently lost, first run "+c.commandLine("recover")+", or restore if no volume is intact")
}

func (c *cluster) restartingPodsExcept(ctx context.Context, pod string) []*core.Pod {
	return filter(c.podsExcept(pod), func(p *core.Pod) bool { return c.stateOf(ctx, p).isRestarting() })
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

// checkBeforeDeletion marks the pod, and then fails unless the others have a quorum without any marked or terminating pod.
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
	now := time.Now()
	if own := c.pod(pod); isReady(own) && markExpiry(own, markKey).Sub(now) < markMargin {
		return withHints(pod+" has restarted during the check, or the check took too long. Nothing was changed",
			"run the command again")
	}
	marked := filter(c.podsExcept(pod), func(p *core.Pod) bool { return isMarked(p, now) })
	leaving := filter(c.pods, func(p *core.Pod) bool { return p.Name == pod || isMarked(p, now) || !isReady(p) })
	if report.hasQuorumWithout(leaving, len(c.pods)-len(leaving)) {
		return nil
	}
	if len(marked) == 0 {
		return c.withoutQuorumError(ctx, pod, errors.New("too few of the other pods are still ready for a quorum"))
	}
	return withHints("another command is replacing "+marked[0].Name+", and the rest have no quorum. Nothing was changed",
		"replace one member at a time", "if that command was killed, wait for five minutes, and run this one again")
}

// otherDeletionQuestion asks again if another pod's volume is gone at its next restart, as after an interrupted replace.
// That member counts for the quorum now, but may not until this one has caught up. That is no reason to refuse, because
// the other member cannot be replaced first if this one is down. The result is nil if there is nothing to ask.
func (c *cluster) otherDeletionQuestion(ctx context.Context, d disk, claims []*core.PersistentVolumeClaim) (*question, error) {
	for _, p := range c.podsExcept(d.pod) {
		claim, err := c.terminatingClaim(ctx, p.Name)
		if err != nil {
			return nil, err
		}
		if claim == "" {
			continue
		}
		q := lastCopyQuestion(d, claims, "")
		q.warnings = slices.Insert(q.warnings, 0, "The PVC "+claim+" is already being deleted, so "+p.Name+" loses its data when it restarts. "+
			"If "+d.pod+" is running or can be brought back, answer no, and first run "+c.commandLine("replace", p.Name)+".")
		return &q, nil
	}
	return nil, nil
}

// deleteWithQuorum deletes the pod's PVCs and the pod, if the other members still have a quorum. mayBeUsable says
// whether the volume could have helped the cluster.
func (c *cluster) deleteWithQuorum(ctx context.Context, d disk, claims []*core.PersistentVolumeClaim, mayBeUsable bool) error {
	markKey := markPrefix + rand.String(5)
	defer c.unmark(ctx, d.pod, markKey)
	if err := c.checkBeforeDeletion(ctx, d.pod, markKey); err != nil {
		return err
	}
	if mayBeUsable && !slices.ContainsFunc(claims, isTerminating) {
		q, err := c.otherDeletionQuestion(ctx, d, claims)
		if q != nil {
			if err = c.confirm(ctx, *q); err == nil {
				err = c.checkBeforeDeletion(ctx, d.pod, markKey)
			}
		}
		if err != nil {
			return err
		}
	}
	if err := c.deleteClaims(ctx, claims); err != nil {
		return err
	}
	return c.deletePod(ctx, c.pod(d.pod))
}

// replaceMember replaces a member while the others have a quorum. It skips the steps that an interrupted run has done.
func (c *cluster) replaceMember(ctx context.Context, pod string, report memberReport) error {
	claims, d, err := c.inspectClaims(ctx, pod)
	if err != nil {
		return err
	}
	own := report.memberIn(c.pod(pod))
	isJoining := own.isLearner() && (d.Kind == diskInUse || d.Kind == diskValid && d.MemberID == own.ID)
	hasOtherCluster := d.ClusterID != "" && d.ClusterID != report.ClusterID || own.Standing == "another cluster" ||
		d.isUnread() && failure(c.pod(pod)) == statusForeign
	q := question{action: "join " + pod + " to cluster " + report.ClusterID + " as a new member", loss: "nothing"}
	switch {
	case c.isAlreadyEmpty(d, claims), isJoining && !slices.ContainsFunc(claims, isTerminating):
		claims = nil
	case hasOtherCluster:
		q = lastCopyQuestion(d, claims, ", and "+q.action)
		q.warnings = append(q.warnings, pod+" has another cluster's data. Check that the other members run the cluster that you want to keep.")
	case d.hadFailedRequest:
		q = lastCopyQuestion(d, claims, ", and "+q.action)
		q.warnings = append(q.warnings, "It could have another cluster's data. To check that, answer no, and run the command again.")
	default:
		q.action = "delete the PVC " + strings.Join(claimNames(claims), ", ") + ", and " + q.action
		q.loss = "the data in that PVC; the other members have a quorum, so they have all writes that their cluster has acknowledged"
		q.warnings = []string{d.String() + "."}
	}
	if len(claims) > 0 && isUnschedulable(c.pod(pod)) {
		q.warnings = append(q.warnings, c.locateVolumes(ctx, claims).text)
	}
	if err := c.confirm(ctx, q); err != nil {
		return err
	}
	mustRestart := len(claims) > 0
	if mustRestart {
		err = c.deleteWithQuorum(ctx, d, claims, (d.isIntact() || d.isUnread()) && !hasOtherCluster)
	} else if _, err = c.checkOthers(ctx, pod); err != nil {
		err = c.withoutQuorumError(ctx, pod, err)
	} else if mustRestart = failure(c.pod(pod)) != 0 || isHeld(c.pod(pod)); mustRestart {
		// An empty member that has not failed is already waiting to join, and a restart would begin that wait again.
		err = c.deletePod(ctx, c.pod(pod))
	}
	if err != nil {
		return err
	}
	old := c.pod(pod)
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
	if !slices.ContainsFunc(claims, isBound) {
		return true
	}
	return d.isEmpty() && failure(c.pod(d.pod)) != statusWriteFailed && !slices.ContainsFunc(claims, isTerminating)
}
