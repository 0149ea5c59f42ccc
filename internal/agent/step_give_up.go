package agent

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/decision"
)

// giveUp undoes everything: the learner never voted, and etcd never ran on its seed.
func (a *agent) giveUp(ctx context.Context, out decision.Outcome) (done bool, err error) {
	if !a.mayAct() {
		return false, nil
	}
	e := a.refuse(out)
	e.Status = out.Status
	if err := a.cluster.conn.Cluster.Remove(ctx, a.state.MemberID); err != nil {
		e.Msg += "; the learner is still listed, and its seed stays: the next run continues from there"
		return true, errors.Join(e, err)
	}
	a.Log.Warn("removed the learner from the running cluster", zap.String("member_id", a.state.MemberID.String()))
	e.Msg += "; the learner was removed again"
	if old := a.cluster.replaced; old != 0 {
		e.Msg += ", and the old member " + old.String() + ", whose disk was lost, had been removed before: the cluster has one voter less"
	}
	if !a.state.Pending {
		if err := a.dir.unrelease(a.state); err != nil {
			return true, errors.Join(e, err)
		}
	}
	if _, err := a.dir.withdraw(a.state, a.Log); err != nil {
		return true, errors.Join(e, err)
	}
	return true, e
}
