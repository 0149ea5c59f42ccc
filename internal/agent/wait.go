package agent

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/internal/restore"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/seed"
)

const (
	minPause = 20 * time.Millisecond
	maxPause = 2 * time.Second
	// longPause is the longest pause while members are missing: when they start, they call.
	longPause = 5 * time.Second
	// stableListPause is the longest pause while a list of members must be the same in two checks
	// that are a second apart.
	stableListPause = 500 * time.Millisecond
	// lockTime is how long another etcdinit may work in the data directory: it writes and
	// syncs a few files. At the first check it gets only firstLockTime, because errors that
	// only this node can know must be reported within the first second.
	lockTime      = 5 * time.Second
	firstLockTime = 800 * time.Millisecond
)

// waitForLock waits a moment if err says that another etcdinit works in the data directory;
// then the loop looks at the directory again. It returns any other error.
func (a *agent) waitForLock(ctx context.Context, err error) error {
	if !seed.Locked(err) {
		return err
	}
	if a.locked.IsZero() {
		a.locked = time.Now()
	}
	limit := lockTime
	if !a.checked {
		limit = firstLockTime
	}
	if time.Since(a.locked) > limit {
		return err
	}
	cause := a.sleep(ctx, minPause, progress.Wait{For: "the data directory", Cause: err.Error()})
	switch {
	case cause == nil:
		return nil
	case sleep.Expired(ctx):
		return err
	}
	return a.interrupted(cause)
}

// wait reports what is missing, then waits for news, or for a time that grows.
func (a *agent) wait(ctx context.Context, out decision.Outcome) error {
	if out.Rule == decision.RuleWait && a.disk == decision.DiskEmpty && (a.Restore == nil || !restore.PeersDiffer(&a.view)) {
		a.pause = min(max(4*a.pause, minPause), longPause)
	} else {
		a.pause = min(max(2*a.pause, minPause), maxPause)
	}
	a.pause = a.cluster.MaxPause(a.pause, a.clock())
	if slices.ContainsFunc(a.view.Peers, func(p barrier.PeerView) bool { return p.Status == barrier.Unstarted && !p.StableList }) {
		a.pause = min(a.pause, stableListPause)
	}
	d := a.pause + rand.N(a.pause/2+1)
	a.updateProof()
	a.lastSeen = a.facts().Awaited(out)
	w := a.facts().Wait(out)
	a.stampRows(w.Rows)
	a.reportWait(ctx, d, w)
	a.forgetLoss(out)
	a.awaitNews(ctx, d)
	if sleep.Canceled(ctx) {
		return a.stopped(ctx)
	}
	if !sleep.Expired(ctx) { // at the end, the last reported cause is the reason
		a.cluster.Running.Asked = false
	}
	return nil
}

// stampRows sets since when each peer has been in its state.
func (a *agent) stampRows(rows []progress.Row) {
	for i := range rows {
		row := &rows[i]
		if was, ok := a.since[row.Name]; !ok || was.State != row.State {
			a.since[row.Name] = progress.Row{State: row.State, Since: time.Now()}
		}
		row.Since = a.since[row.Name].Since
	}
}

// awaitNews waits for d, or until a peer or discovery reports a change.
func (a *agent) awaitNews(ctx context.Context, d time.Duration) {
	var news, moved <-chan struct{}
	if a.barrier != nil {
		news = a.barrier.Wakeups()
	}
	if a.watcher != nil {
		moved = a.watcher.Moved
	}
	select {
	case <-news:
		a.pause = 0
	case <-moved:
		a.pause = 0
		if a.barrier != nil {
			a.barrier.Redial()
		}
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// forgetLoss forgets since when a lost disk was seen, unless the agent waits for exactly that:
// each check must confirm it.
func (a *agent) forgetLoss(out decision.Outcome) {
	if out.Rule != decision.RuleGracePeriod {
		a.cluster.LostSince = 0
	}
}

// sleep waits for d, or until ctx is done: then it returns the cause.
func (a *agent) sleep(ctx context.Context, d time.Duration, w progress.Wait) error {
	a.reportWait(ctx, d, w)
	return sleep.For(ctx, d)
}

// reportWait reports what the agent waits for, and for how long.
func (a *agent) reportWait(ctx context.Context, next time.Duration, w progress.Wait) {
	a.OnWait(w.Within(ctx, next))
}
