package main

import (
	"slices"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
)

// replaceFacts are what replace knows before it asks, while the other members have a quorum.
type replaceFacts struct {
	pod    *core.Pod
	disk   disk
	claims []*core.PersistentVolumeClaim
	report memberReport
}

// replacement is what replace does if the user agrees.
type replacement struct {
	question question
	// claims are deleted. There are none if an interrupted run has done that, or if the volume is empty anyway.
	claims []*core.PersistentVolumeClaim
	// mayBeUsable is set if the volume could still help the cluster.
	mayBeUsable bool
}

// planReplacement chooses the question. Unless the others are known to have all of the volume's data, it asks for the PVC's name.
func planReplacement(f *replaceFacts) replacement {
	d, own := f.disk, f.report.memberIn(f.pod)
	isBeingDeleted := slices.ContainsFunc(f.claims, isTerminating)
	isJoining := own.isLearner() && (d.Kind == diskInUse || d.Kind == diskValid && d.MemberID == own.ID)
	hasOtherCluster := d.ClusterID != "" && d.ClusterID != f.report.ClusterID || own.Standing == "another cluster" ||
		d.isUnread() && failure(f.pod) == statusForeign
	join := "join " + d.pod + " to cluster " + f.report.ClusterID + " as a new member"
	if isAlreadyEmpty(f.pod, d, f.claims) || isJoining && !isBeingDeleted {
		return replacement{question: question{action: join, loss: "nothing"}}
	}
	q := lastCopyQuestion(d, f.claims, ", and "+join)
	switch {
	case hasOtherCluster:
		q.warnings = append(q.warnings, d.pod+" has another cluster's data. Check that the other members run the cluster that you want to keep.")
	case d.hadFailedRequest:
		q.warnings = append(q.warnings, "It could have another cluster's data. To check that, answer no, and run the command again.")
	default:
		q = question{
			action:   "delete the PVC " + strings.Join(claimNames(f.claims), ", ") + ", and " + join,
			loss:     "the data in that PVC; the other members have a quorum, so they have all writes that their cluster has acknowledged",
			warnings: []string{d.String() + "."},
		}
	}
	return replacement{question: q, claims: f.claims, mayBeUsable: (d.isIntact() || d.isUnread()) && !hasOtherCluster && !isBeingDeleted}
}

// checkQuorumRemains fails unless the members have a quorum without own, and without any pod that is marked or not ready.
// pods must have been read after own was marked, and after the report.
func checkQuorumRemains(own *core.Pod, markKey string, pods []*core.Pod, report memberReport, now time.Time) error {
	if isReady(own) && markExpiry(own, markKey).Sub(now) < markMargin { // Another command may count it.
		return withHints(own.Name+" has restarted during the check, or the check took too long. Nothing was changed", "run the command again")
	}
	leaving := filter(pods, func(p *core.Pod) bool { return p.Name == own.Name || isMarked(p, now) || !isReady(p) })
	if report.hasQuorumWithout(leaving, len(pods)-len(leaving)) {
		return nil
	}
	if marked := filter(leaving, func(p *core.Pod) bool { return p.Name != own.Name && isMarked(p, now) }); len(marked) > 0 {
		return withHints("another command is replacing "+marked[0].Name+", and the rest have no quorum. Nothing was changed",
			"replace one member at a time", "if that command was killed, wait for five minutes, and run this one again")
	}
	return withHints("too few of the other pods are still ready for a quorum. Nothing was changed", "run the command again")
}
