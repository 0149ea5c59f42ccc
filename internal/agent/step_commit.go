package agent

import (
	"context"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/decision"
)

// commit binds the disk to the roster that all members propose.
func (a *agent) commit(ctx context.Context) error {
	if !a.mayAct() {
		return nil
	}
	roster := a.view.Roster
	if err := a.write(ctx, a.plan.Born(roster, true)); err != nil {
		return err
	}
	if a.disk != decision.DiskPending || !a.state.Record.Roster.Equal(roster) {
		return a.restart()
	}
	a.Log.Info("committed: all members propose the same disks, waiting for the others to commit",
		zap.String("cluster_id", a.state.ClusterID.String()), zap.String("dir", a.state.DataDir))
	a.records, a.pause = decision.RecordsMine, 0
	a.barrier.Committed(roster)
	return nil
}
