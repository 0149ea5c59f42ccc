package agent

import (
	"cmp"
	"context"

	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/roster"
	"github.com/etcdinit/etcdinit/seed"
)

// seedAlone writes a seed without waiting for other members.
func (a *agent) seedAlone(ctx context.Context, out decision.Outcome) error {
	plan := a.plan
	if out.Rule == decision.RuleNone {
		a.warn("--bootstrap-quorum=none: no peer is asked; a member that lost its disk is NOT detected, and seeding it again can destroy acknowledged writes")
	} else {
		disk := cmp.Or(a.state.DiskID, roster.NewDiskID())
		plan = plan.Born(seed.Roster{{Member: plan.MemberID.String(), Disk: disk}}, false)
	}
	if err := a.write(ctx, plan); err != nil {
		return err
	}
	if a.disk != decision.DiskOurs || a.state.ClusterID != plan.ClusterID {
		return a.restart() // another process changed the directory
	}
	a.records = decision.RecordsMine
	return nil
}
