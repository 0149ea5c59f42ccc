package agent

import (
	"errors"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/decision"
)

// release removes the mark, durably, before any peer hears of it.
func (a *agent) release(out decision.Outcome) error {
	if !a.mayAct() {
		return nil
	}
	defer a.span("release")()
	if err := a.dir.release(a.state); err != nil {
		if changedMeanwhile(err) {
			return a.restart()
		}
		return err
	}
	cluster := a.state.ClusterID
	a.released = true
	if err := a.reinspect(); err != nil {
		return err
	}
	if a.disk != decision.DiskReleased || a.state.ClusterID != cluster {
		a.released = false
		a.setState(a.state)
		return a.restart()
	}
	a.Log.Info("released: etcd may start", zap.String("rule", string(out.Rule)), zap.String("dir", a.state.DataDir))
	for _, name := range a.leftOut() {
		a.warn("released without " + name + ", which the roster leaves out: it must join by etcdctl member remove and member add --learner")
	}
	if a.barrier != nil {
		a.barrier.Released()
	}
	return nil
}

// leftOut are the names of the members that have no disk in the roster which this disk is bound
// to. --without may say something else by now.
func (a *agent) leftOut() []string {
	if a.isJoiner() { // --without is about births
		return nil
	}
	if a.state == nil || a.state.Record == nil || len(a.state.Record.Roster) == 0 {
		return a.Without
	}
	var names []string
	for _, m := range a.state.Members {
		if a.state.Record.Roster.Disk(m.ID.String()) == "" {
			names = append(names, m.Name)
		}
	}
	return names
}

// revoke marks the seed as pending again, because a check after the release has shown that a copy
// of this disk runs. The next run is then refused as well.
func (a *agent) revoke(out decision.Outcome) error {
	return errors.Join(a.facts().Refusal(out), a.dir.unrelease(a.state))
}
