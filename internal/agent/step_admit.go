package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/seed"
)

// admit adds this node as a learner, in place of the entry that has its URLs if there is one,
// and writes its seed at once. The seed binds the new ID to this disk. It stays pending until
// the members of the cluster have shown that they reach this node.
func (a *agent) admit(ctx context.Context, out decision.Outcome) error {
	if !a.mayAct() {
		return nil
	}
	c := &a.cluster
	if a.tooOld() {
		c.says.Asked = false
		return nil
	}
	if c.says.Mine != decision.Absent {
		if removed, err := a.removeOwnEntry(ctx, out); err != nil || !removed {
			return err
		}
	}
	m, list, err := a.addLearner(ctx)
	if err != nil {
		return a.keepRefusedChange(ctx, err)
	}
	if list.ClusterID != c.list.ClusterID {
		if err = c.conn.Cluster.Remove(ctx, m.ID); err != nil {
			a.Log.Warn("a learner was added to another cluster, and is still there", zap.String("member_id", m.ID.String()), zap.String("cluster_id", list.ClusterID.String()), zap.Error(err))
		}
		c.says.Asked = false
		return nil
	}
	a.Log.Info("added to the running cluster as a learner", zap.String("member_id", m.ID.String()), zap.String("cluster_id", list.ClusterID.String()))
	c.list, c.listening = list, 0
	joined := seed.Joined{ClusterID: list.ClusterID, Members: list.Members, Self: seed.Member{
		ID: m.ID, Name: a.plan.Self.Name, PeerURLs: m.PeerURLs, ClientURLs: a.plan.Self.ClientURLs, IsLearner: true,
	}}
	plan, err := seed.NewJoiner(a.spec(*a.found), joined)
	if err != nil {
		return err
	}
	if err := a.holdingAnswers(func() error { return a.write(ctx, plan) }); err != nil {
		return err
	}
	if err := a.restart(); err != nil { // from now on this node is that member, and gives agents no answer
		return err
	}
	if a.disk != decision.DiskJoining || a.state.MemberID != m.ID {
		return nil // another run was faster; the loop decides again, and removes what is not used
	}
	a.plan, a.stored, a.records, a.pause = a.planOf(a.state), true, decision.RecordsMine, 0
	return nil
}

// removeOwnEntry removes the entry with this node's URLs, if a quorum of the voters still
// lists it as it was at the decision.
func (a *agent) removeOwnEntry(ctx context.Context, out decision.Outcome) (bool, error) {
	c := &a.cluster
	voters := c.list.Voters()
	need := len(voters)/2 + 1
	if c.says.Mine == decision.OldVoter {
		need = len(voters) - 1 // the lost one does not answer
	}
	if err := a.connect(); err != nil { // all members in the list
		return false, a.keepRefusedChange(ctx, err)
	}
	if c.says.Mine != decision.OldVoter { // a learner has no vote: one answer is enough where all members have one client URL
		need = min(need, len(c.conn.Endpoints))
	}
	if agreed := c.conn.Cluster.Agreed(ctx, c.mine); agreed < need {
		return false, a.keepRefusedChange(ctx, &etcdclient.Error{
			Reason: etcdclient.NoQuorum, What: "remove member " + c.mine.ID.String(), Err: fmt.Errorf("%d members list it as before, %d must", agreed, need),
		})
	}
	if noted, err := a.noteRemoval(); err != nil || !noted {
		return false, err
	}
	change, cancel := etcdclient.ChangeContext(ctx, c.unanswered)
	defer cancel()
	c.welcome = c.welcome || c.says.Mine == decision.NewLearner // also if the answer to the removal is late
	if err := c.conn.Cluster.Remove(change, c.mine.ID); err != nil {
		return false, a.keepRefusedChange(ctx, err)
	}
	a.Log.Warn("removed a member from the running cluster", zap.String("rule", string(out.Rule)), zap.String("member_id", c.mine.ID.String()),
		zap.String("name", c.mine.Name), zap.String("was", c.says.Mine.String()), zap.Strings("peer_urls", c.mine.PeerURLs))
	if c.says.Mine == decision.OldVoter {
		c.replaced = c.mine.ID
	}
	c.says.Mine, c.lost, c.lostSince = decision.Absent, 0, 0
	return true, nil
}

// noteRemoval writes durably what will be removed: if this run is killed before it has added
// this node, the cluster has one member less and this disk is still empty.
func (a *agent) noteRemoval() (bool, error) {
	c := &a.cluster
	says := c.says
	err := a.holdingAnswers(func() error {
		err := a.dir.note(a.spec(*a.found), seed.Removal{
			MemberID: c.mine.ID, ClusterID: c.list.ClusterID, Name: c.mine.Name, PeerURLs: c.mine.PeerURLs, Invited: says.Mine == decision.NewLearner,
		}, a.Log)
		if err != nil && !changedMeanwhile(err) {
			return err
		}
		return a.reinspect()
	})
	if err != nil {
		return false, err
	}
	if !a.disk.Empty() || a.state.Removal == nil || a.state.Removal.MemberID != c.mine.ID {
		return false, a.restart() // another process changed the directory
	}
	c.says = says
	return true, nil
}

// unfinishedRemoval is the removal of an earlier run on this disk: it had removed the entry
// with this node's URLs and was killed before it added this node. nil: there was none.
func (a *agent) unfinishedRemoval() *seed.Removal {
	if a.state == nil || a.state.Removal == nil || a.plan == nil || !hosturl.Same(a.state.Removal.PeerURLs, a.plan.Self.PeerURLs) {
		return nil
	}
	r := a.state.Removal
	for i := range a.view.Peers {
		p := &a.view.Peers[i]
		listed := slices.ContainsFunc(p.Last.Members, func(l barrier.Member) bool { return l.ID == r.MemberID.String() })
		if p.Now.Etcd() && !p.Counted && (listed || p.Last.ClusterID != r.ClusterID.String()) {
			return nil
		}
	}
	return r
}

// addLearner tries for some seconds if a member was just removed: etcd adds no member until
// that change is applied everywhere.
func (a *agent) addLearner(ctx context.Context) (etcdclient.Member, etcdclient.List, error) {
	for tries := 0; ; tries++ {
		change, cancel := etcdclient.ChangeContext(ctx, a.cluster.unanswered)
		m, list, err := a.cluster.conn.Cluster.AddLearner(change, a.plan.Self.PeerURLs)
		cancel()
		if etcdclient.ReasonOf(err) != etcdclient.URLTaken || tries == 3 {
			return m, list, err
		}
		if sleep.For(ctx, minRecheck) != nil {
			return m, list, err
		}
	}
}

// keepRefusedChange keeps the cluster's answer to a change, for the next decision: to wait or
// to refuse.
func (a *agent) keepRefusedChange(ctx context.Context, err error) error {
	if sleep.Canceled(ctx) {
		return a.stopped(ctx)
	}
	a.cluster.refused, a.cluster.tried = err, a.clock()
	a.cluster.says.Asked = false
	if etcdclient.ReasonOf(err) == etcdclient.Unreachable {
		a.cluster.unanswered++
	}
	if e, known := errors.AsType[*etcdclient.Error](err); !known || !e.Passes() && e.Reason != etcdclient.Denied {
		return a.keepHindrance(err)
	}
	return nil
}
