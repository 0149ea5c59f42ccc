package agent

import (
	"context"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/seed"
)

// Check compares a valid directory with discovery, as a restart does, and with the running
// members, and writes nothing. It returns the warnings. A seed that is not released is no error.
func Check(ctx context.Context, node Node, state *seed.State) ([]string, error) {
	a := newAgent(Config{Node: node})
	a.dry = true
	ctx, cancel := sleep.WithTimeout(ctx, a.Timeout)
	defer cancel()
	a.warnOfConfig()
	defer func() { _ = a.close(nil) }() // only a goroutine was started
	a.setState(state)
	for {
		out := decision.Decide(a.input(sleep.Expired(ctx)))
		if out.Step == decision.StepOpenBarrier {
			return a.warnings, nil
		}
		done, err := a.dryAct(ctx, out)
		switch {
		case err != nil:
			return a.warnings, err
		case done:
			return a.warnings, a.notRemoved(ctx)
		}
	}
}

// notRemoved refuses the data of a member that was removed while it was down. The data do not say
// so, and an etcd that starts with them ends at once.
func (a *agent) notRemoved(ctx context.Context) error {
	if a.disk != decision.DiskOurs {
		return nil
	}
	view, err := a.askPeersOnce(ctx)
	if err != nil {
		a.Log.Info("the other members cannot be asked", zap.Error(err))
		return nil
	}
	var without []barrier.PeerView
	for i := range view.Peers {
		switch p := &view.Peers[i]; {
		case p.Now == barrier.Removed:
			without = append(without, *p)
		case p.Now.Etcd() && p.Now != barrier.Runs:
			return nil // an old list may lack this member
		}
	}
	if len(without) == 0 {
		return nil
	}
	f := a.facts()
	f.Former = a.formerSelf(ctx)
	return f.RemovedWhileDown(without)
}
