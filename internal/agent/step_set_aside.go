package agent

import "go.uber.org/zap"

// setAside moves a learner's seed aside if the cluster does not list that learner: it was
// removed before it ever ran.
func (a *agent) setAside() error {
	if !a.mayAct() {
		return nil
	}
	id := a.state.MemberID
	if !a.state.Pending { // released, and never started
		if err := a.dir.unrelease(a.state); err != nil && !changedMeanwhile(err) {
			return err
		}
	}
	aside, err := a.dir.withdraw(a.state, a.Log)
	if err != nil && !changedMeanwhile(err) {
		return err
	}
	a.Log.Warn("the running cluster no longer lists this member, and it never ran: its seed is moved aside", zap.String("member_id", id.String()), zap.Strings("to", aside))
	a.cluster.listening, a.cluster.welcome = 0, false // the learner that this node was invited as is gone
	return a.reinspectAndRestart()
}
