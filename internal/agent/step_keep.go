package agent

import (
	"context"

	"github.com/etcdinit/etcdinit/internal/decision"
)

// keep ends the run with the directory as it is.
func (a *agent) keep(ctx context.Context) (done bool, err error) {
	a.keepAnswering(ctx)
	if a.disk == decision.DiskReleased && !a.unchanged() { // a volume that was mounted meanwhile must be examined first
		return false, nil
	}
	if a.Restore != nil {
		return true, a.holdingAnswers(a.Restore.Source.Finish)
	}
	return true, nil
}

// keepAnswering answers for a moment longer, for peers that still need this agent.
func (a *agent) keepAnswering(ctx context.Context) {
	if a.barrier == nil || a.disk != decision.DiskReleased || a.isJoiner() {
		return
	}
	defer a.span("farewell")()
	a.barrier.Farewell(ctx, farewellTime)
}
