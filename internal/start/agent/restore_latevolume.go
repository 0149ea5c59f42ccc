package agent

import (
	"context"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

// After a power cut, the data volumes of all nodes may be mounted late. That looks like the loss of all
// disks, so a restore from a location waits for a while after the machine's boot. The rules are under
// "When a restore may begin" in docs/design/restore.md.

const (
	// maxBootWait limits that wait, because --replace-after may be hours.
	maxBootWait = 5 * time.Minute
	// bootPause is the pause between two checks of the directory.
	bootPause = time.Second
	// bootCredit is how far the deadline is moved ahead of the wait. It outlasts a pause and a round.
	bootCredit = 30 * time.Second
)

// bootWait is the state of the wait for a late volume.
type bootWait struct {
	blocksRestore bool // this node may not prepare or commit its restore yet
	// creditedUntil is the time up to which --timeout has been extended. It is zero outside of the wait.
	creditedUntil time.Time
}

// bootWaitTime is how long after the machine's boot a volume is still expected.
func (c *Config) bootWaitTime() time.Duration {
	if c.RequireMark != "" { // without the mark, an earlier rule waits
		return 0
	}
	return min(c.ReplaceAfter, maxBootWait)
}

// updateBootWait decides whether this node must still wait, and reports a change to the peers.
func (a *agent) updateBootWait() {
	holds := a.disk.Empty() && a.clock() < a.bootWaitTime() && a.restore.MayUseLocation(&a.view)
	if holds == a.restore.boot.blocksRestore {
		return
	}
	a.restore.boot.blocksRestore = holds
	a.restore.AwaitVolume(holds, a.barrier)
}

// timeoutChange returns by how much a decision moves the deadline. The wait is credited in advance, so
// that no round is cut off, and the unused credit is taken back when it ends.
func (w *bootWait) timeoutChange(out decision.Outcome, now time.Time) time.Duration {
	from := w.creditedUntil
	if from.IsZero() {
		from = now
	}
	if !awaitsVolume(out) {
		w.creditedUntil = time.Time{}
		return now.Sub(from)
	}
	w.creditedUntil = now.Add(bootCredit)
	return w.creditedUntil.Sub(from)
}

func awaitsVolume(out decision.Outcome) bool {
	return out.Step == decision.StepWait && (out.Rule == decision.RuleJustBooted || out.Rule == decision.RuleJustBootedAlone)
}

// awaitVolume reports the wait, and pauses once.
func (a *agent) awaitVolume(out decision.Outcome) error {
	ctx := a.timeLimit.unlimited
	a.reportWait(ctx, bootPause, a.facts().Wait(out))
	a.join.restartGracePeriod(out)
	next := time.Now().Add(bootPause)
	if out.Rule == decision.RuleJustBootedAlone && a.unlistedEtcdConnected(ctx) { // a single member has no barrier that listens
		return nil
	}
	a.awaitChange(ctx, time.Until(next))
	if sleep.Canceled(ctx) {
		return a.signalError(context.Cause(ctx))
	}
	return nil
}
