package agent

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/restore"
	"github.com/etcdinit/etcdinit/seed"
)

const (
	minPause = 20 * time.Millisecond
	maxPause = 2 * time.Second
	// longPause is the longest pause while members are missing. It can be long, because a member that
	// starts sends a request, which ends the pause.
	longPause = 5 * time.Second
	// stableListPause is the longest pause while the run waits for an etcd to return the same member
	// list twice.
	stableListPause = 500 * time.Millisecond
	// lockTime is how long this run waits for another etcdinit that has locked the data directory. The
	// first check waits only for firstLockTime, so that local errors are reported within a second.
	lockTime      = 5 * time.Second
	firstLockTime = 800 * time.Millisecond
)

// waitForLock pauses if err means that another etcdinit has locked the data directory, so that the
// loop can try again. It returns any other error.
func (a *agent) waitForLock(ctx context.Context, err error) error {
	if !seed.Locked(err) {
		return err
	}
	if a.locked.IsZero() {
		a.locked = time.Now()
	}
	limit := lockTime
	if !a.outputsWritable {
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

// wait reports what is missing. It then pauses until a peer or discovery reports a change, or for a
// time that grows with each call.
func (a *agent) wait(ctx context.Context, out decision.Outcome) error {
	membersMissing := out.Rule == decision.RuleWait && a.disk == decision.DiskEmpty
	restoresDiffer := a.Restore != nil && restore.PeersDiffer(&a.view)
	if membersMissing && !restoresDiffer {
		a.pause = min(max(4*a.pause, minPause), longPause)
	} else {
		a.pause = min(max(2*a.pause, minPause), maxPause)
	}
	a.pause = a.tracker.MaxPause(a.pause, a.clock())
	needsSecondList := func(p barrier.PeerView) bool { return p.Status == barrier.Unstarted && !p.StableList }
	if slices.ContainsFunc(a.view.Peers, needsSecondList) {
		a.pause = min(a.pause, stableListPause)
	}
	d := a.pause + rand.N(a.pause/2+1)
	a.updateProof()
	a.lastSeen = a.facts().Awaited(out)
	w := a.facts().Wait(out)
	a.stampRows(w.Rows)
	a.reportWait(ctx, d, w)
	a.forgetLoss(out)
	a.awaitChange(ctx, d)
	if sleep.Canceled(ctx) {
		return a.stopped(ctx)
	}
	if !sleep.Expired(ctx) { // at the end, the last reported cause is the reason
		a.tracker.Running.Asked = false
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

// awaitChange waits for d, or until a peer or discovery reports a change.
func (a *agent) awaitChange(ctx context.Context, d time.Duration) {
	var wakeups, moved <-chan struct{}
	if a.barrier != nil {
		wakeups = a.barrier.Wakeups()
	}
	if a.watcher != nil {
		moved = a.watcher.Moved
	}
	select {
	case <-wakeups:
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

// forgetLoss restarts the time of --replace-after, unless that is what the agent waits for. The loss
// of the disk must be confirmed by every check in that time.
func (a *agent) forgetLoss(out decision.Outcome) {
	if out.Rule != decision.RuleGracePeriod {
		a.tracker.LostSince = 0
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
