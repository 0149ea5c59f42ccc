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
)

// bootWait is the state of the wait for a late volume.
type bootWait struct {
	blocksRestore bool // this node may not prepare or commit its restore yet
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
	if holds == a.restore.bootWait.blocksRestore {
		return
	}
	a.restore.bootWait.blocksRestore = holds
	a.restore.AnnounceVolumeWait(holds, a.barrier)
}

func awaitsVolume(out decision.Outcome) bool {
	return out.Step == decision.StepWait && (out.Rule == decision.RuleJustBooted || out.Rule == decision.RuleJustBootedAlone)
}

// awaitVolume reports the wait, and pauses once.
func (a *agent) awaitVolume(out decision.Outcome) error {
	ctx := a.timeLimit.noTimeoutCtx
	a.reportWait(ctx, bootPause, a.facts().Wait(out))
	a.join.restartGraceAfterOtherWait(out)
	next := time.Now().Add(bootPause)
	if out.Rule == decision.RuleJustBootedAlone { // a single member has no barrier that listens
		// The error is a missing address for --listen-self. perform waits for that before a seed is written.
		connected, _ := a.listenForUnlistedEtcd(ctx)
		if connected {
			return nil
		}
	}
	a.awaitChange(ctx, time.Until(next))
	if sleep.Canceled(ctx) {
		return a.signalError(context.Cause(ctx))
	}
	return nil
}
