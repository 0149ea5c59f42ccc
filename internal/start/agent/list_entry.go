package agent

import (
	"context"
	"time"

	"github.com/etcdinit/etcdinit/internal/start/decision"
)

// checkOwnEntryBefore refuses to begin a new, empty cluster from an initial-cluster that lists this node at
// another machine. A node that only waits is not refused, because a running cluster may yet take it in.
func (a *agent) checkOwnEntryBefore(ctx context.Context, out decision.Outcome) error {
	if a.bootstrap.ownEntryChecked || out.Step == decision.StepWait || a.isRecovery() || !a.startsEmptyCluster(out) {
		return nil
	}
	if deadline, limited := ctx.Deadline(); limited { // The bootstrap needs time after an expired lookup.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	warnings, err := a.finder().CheckOwnEntry(ctx, a.plan.Self)
	a.warnOfAll(warnings)
	a.bootstrap.ownEntryChecked = err == nil
	return err
}
