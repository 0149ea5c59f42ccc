package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

const sameRequestHint = "restart every member with the same request to restore in place"

// restoresInPlace reports whether the run is a restore in place.
func (f *Facts) restoresInPlace() bool { return f.Recovery != nil && f.Recovery.InPlace }

// ReadyInPlace is the line of a member that has passed the checks of a restore in place. The manual tells
// the operator to wait for it.
func (f *Facts) ReadyInPlace() string {
	line := fmt.Sprintf("ready to restore %s over cluster %s", f.Plan.Restored.Source, f.Recovery.Of)
	if len(f.Plan.Members) == 1 {
		return line
	}
	return line + ": restart the other members"
}

// inPlaceAwaitsRestarts reports whether a restore in place has read its snapshot, and other members have not
// restarted yet.
func (f *Facts) inPlaceAwaitsRestarts(out decision.Outcome) bool {
	if !f.restoresInPlace() || out.Rule != decision.RuleWaitForPeers {
		return false
	}
	return slices.ContainsFunc(out.Peers, func(p barrier.PeerView) bool { return p.LastProbe.Kind != barrier.Agent })
}

// inPlaceFinding reports why a peer does not take part in a restore in place. It returns false if the
// reason is one that any bootstrap may have.
func (f *Facts) inPlaceFinding(p *barrier.PeerView) (Finding, bool) {
	if p.HiddenEtcd {
		return f.hiddenEtcdFinding(p), true
	}
	if p.LastProbe.Kind != barrier.Agent || p.Status == barrier.WrongMember {
		return Finding{}, false
	}
	answer := &p.LastProbe.Answer
	found := Finding{rank: rankMistake, headlineFormat: "the request to restore in place differs on %s", hint: sameRequestHint}
	switch position := answer.LogPosition; {
	case position == nil, position.ClusterToRestore == "":
		found.problem = "has no request, or ignores it"
	case position.ClusterToRestore != f.Recovery.Of.String():
		found.problem = fmt.Sprintf("discards cluster %s, this node %s", position.ClusterToRestore, f.Recovery.Of)
	case !barrier.SameMembers(answer.Members, f.View.Plan.Members):
		found = f.otherPlanFinding(answer.Members)
	case p.Status == barrier.OtherPlan && answer.Content != f.View.Plan.Content:
		found.headlineFormat = "the snapshot to restore differs on %s"
		found.problem = "restores " + cmp.Or(answer.Content, "nothing") + ", this node " + f.View.Plan.Content
		found.hint = "give every member the same --restore-in-place-snapshot, and wait until each has read it"
	default:
		return Finding{}, false
	}
	return found, true
}

func (f *Facts) hiddenEtcdFinding(p *barrier.PeerView) Finding {
	if p.LastProbe.ClusterID != f.Recovery.Of.String() {
		return otherClusterFinding(&p.LastProbe)
	}
	found := Finding{
		rank: rankMistake, headlineFormat: "the old cluster still runs on %s", problem: "still runs the old cluster",
		hint: "to discard all writes since the snapshot, restart every member with the request; to give up, restart this one without it",
	}
	if f.Disk == decision.DiskPending {
		found.hint = committedInPlaceHint
	}
	return found
}

// committedInPlaceHint does not suggest finishing, because that would discard the old cluster's later writes.
const committedInPlaceHint = `if the old cluster serves, replace this member: see "If a member has already committed" in docs/recovery.md`
