package agent

import (
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/decision"
)

// prepare gives the disk its ID, durably, before any peer hears of it.
func (a *agent) prepare() error {
	if !a.mayAct() {
		return nil
	}
	defer a.span("prepare")()
	err := a.dir.prepare(a.spec(*a.found), a.Log)
	if err != nil && !changedMeanwhile(err) {
		return err
	}
	if err := a.reinspect(); err != nil {
		return err
	}
	if a.disk != decision.DiskPrepared {
		return a.restart() // another process changed the directory: decide again
	}
	a.Log.Info("all members are there: the disk has its ID", zap.String("disk_id", string(a.state.DiskID)), zap.String("dir", a.state.DataDir))
	a.barrier.Prepared(a.state.DiskID)
	a.pause = 0
	return nil
}
