package agent

import (
	"cmp"
	"context"
	"time"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/peerset"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/internal/sleep"
)

// awaitRecords waits while caches may still have old records, in which another member has this node's
// name or address. Then the loop asks for them again.
func (a *agent) awaitRecords(ctx context.Context) error {
	a.missing = a.cachedUntil()
	if a.sleep(ctx, a.cached, progress.Wait{For: "stale records to expire", Cause: a.other.Error()}) == nil {
		a.records, a.asked = decision.RecordsUnasked, false
	} else if !sleep.Expired(ctx) {
		return a.stopped(ctx)
	}
	return nil
}

// cachedUntil is when the first answer without this node expires: later answers of a cache have a
// shorter TTL.
func (a *agent) cachedUntil() time.Time {
	return cmp.Or(a.missing, time.Now().Add(discovery.MaxTTL(a.found.Peers)))
}

// cachePause is how long to wait before records without this node are asked again; 0 if they are
// final, or if there is no time for that.
func (a *agent) cachePause(ctx context.Context) time.Duration {
	left := time.Until(a.cachedUntil())
	if left <= 0 || a.dry {
		return 0
	}
	pause := min(peerset.RecheckAfter(discovery.MaxTTL(a.found.Peers)), max(left, minRecheck))
	if deadline, limited := ctx.Deadline(); limited { // a last look that is cut off would hide what is known now
		pause = min(pause, time.Until(deadline)-peerset.QuickTime)
	}
	return max(pause, 0)
}
