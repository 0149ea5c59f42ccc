package join

import (
	"context"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

// The checks of this file are about other nodes' learners. One that never starts blocks every addition, because
// of etcd's limit on learners, and every replacement, which waits until all other members vote.

// forgetGoneLearners reports whether the learners that blocked this node are gone, and then forgets the
// refusal.
func (t *Tracker) forgetGoneLearners() bool {
	isOtherLearner := func(m etcdclient.Member) bool { return m.IsLearner && m.ID != t.OwnMember.ID }
	if etcdclient.ReasonOf(t.ChangeErr) != etcdclient.LearnerLimit || slices.ContainsFunc(t.List.Members, isOtherLearner) {
		return false
	}
	t.ChangeErr = nil
	return true
}

// findDeadLearner looks for a dead learner that blocks this node. Discovery must list that learner.
// Any other one is for the operator to remove.
func (t *Tracker) findDeadLearner(ctx context.Context) {
	replacesVoter := t.Running.OwnEntry == decision.StartedVoter && t.node.IfRunning == decision.Replace
	blocked := etcdclient.ReasonOf(t.ChangeErr) == etcdclient.LearnerLimit || replacesVoter
	var dead *etcdclient.Member
	for i := range t.List.Members {
		if m := &t.List.Members[i]; m.IsLearner && m.ID != t.OwnMember.ID && t.isUnreachable(ctx, m) {
			dead = m
		}
	}
	now := t.node.Clock()
	switch {
	case dead == nil:
		t.DeadLearner = etcdclient.Member{}
		t.LearnerDeadSince = 0
	case dead.ID != t.DeadLearner.ID || t.LearnerDeadSince == 0:
		t.DeadLearner = *dead
		t.LearnerDeadSince = now
	}
	// A live learner is also unreachable between the exit of its agent and the start of its etcd.
	// ContactTime covers that gap.
	graceElapsed := now-t.LearnerDeadSince >= max(t.node.ReplaceAfter, ContactTime)
	t.Running.BlockedByDeadLearner = blocked && dead != nil && graceElapsed && !t.mayBeConnected(ctx, dead.ID)
}

// isUnreachable reports whether a discovered member is unreachable at its client and peer URLs. A
// busy agent counts as an answer, because it may be copying a large database.
// So does a request that the member has sent to this node (OneWay, Contacted).
func (t *Tracker) isUnreachable(ctx context.Context, m *etcdclient.Member) bool {
	for i := range t.node.View.Peers {
		if p := &t.node.View.Peers[i]; hosturl.Same(p.Member.PeerURLs, m.PeerURLs) {
			if p.Status != barrier.Unreachable || p.LastProbe.Busy || p.OneWay || p.Contacted {
				return false
			}
			_, err := t.askStatus(ctx, *m)
			return err != nil
		}
	}
	return false
}

// mayBeConnected reports whether a voter is connected to the member, or whether too few voters
// report that they are not. Then perhaps only this node cannot reach it.
func (t *Tracker) mayBeConnected(ctx context.Context, id types.ID) bool {
	report := t.askContacts(ctx, id)
	return len(report.connected) > 0 || len(report.byVoter) < etcdclient.Quorum(len(t.List.Voters()))
}
