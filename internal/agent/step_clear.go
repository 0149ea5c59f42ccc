package agent

import (
	"context"

	"go.uber.org/zap"
)

// removeDeadLearner removes a dead learner that keeps this node out, if a quorum of the voters
// lists it as this node does.
func (a *agent) removeDeadLearner(ctx context.Context) error {
	c := &a.cluster
	if !a.mayAct() || a.tooOld() {
		c.says.Asked = false
		return nil
	}
	if err := a.connect(); err != nil {
		return a.keepRefusedChange(ctx, err)
	}
	dead := c.dead
	c.says.Asked, c.deadSince = false, 0
	if c.conn.Cluster.Agreed(ctx, dead) <= len(c.list.Voters())/2 {
		return nil
	}
	if err := c.conn.Cluster.Remove(ctx, dead.ID); err != nil {
		return a.keepRefusedChange(ctx, err)
	}
	c.refused = nil
	a.Log.Warn("removed a learner that kept this node out of the running cluster: it did not answer anywhere, and a learner has no vote", zap.String("member_id", dead.ID.String()),
		zap.String("name", dead.Name), zap.Strings("peer_urls", dead.PeerURLs), zap.Duration("replace_after", a.ReplaceAfter))
	return nil
}
