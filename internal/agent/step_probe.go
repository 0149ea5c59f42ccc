package agent

import (
	"context"
	"errors"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/peerset"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/seed"
)

// probeOwn asks which process answers at this member's own URL. The records do not have this
// node, so its disk may be a copy.
func (a *agent) probeOwn(ctx context.Context) error {
	view, err := a.askPeersOnce(ctx)
	if err != nil {
		return err
	}
	a.view, a.asked, a.cached = view, true, a.cachePause(ctx)
	if view.Self == barrier.Silent {
		a.warn("discovery does not agree with the data that are here, which are kept: " + a.other.Error())
	} else {
		a.warn("discovery does not agree with the data that are here: " + a.other.Error() + "; at this member's own URL: " + view.Self.String())
	}
	return nil
}

// askPeersOnce asks all members once and answers none: for a run that changes nothing.
func (a *agent) askPeersOnce(ctx context.Context) (barrier.View, error) {
	if a.watcher == nil {
		a.watcher = peerset.NewWatcher(ctx, a.Log, func(context.Context) (peerset.Set, error) { return peerset.Set{}, errors.New("asked once only") })
	}
	if a.found != nil {
		a.watcher.Addrs.Update(a.found.Peers)
	}
	b, err := barrier.New(a.barrierConfig())
	if err != nil {
		return barrier.View{}, settings("peer-tls", "cannot ask the peers", err)
	}
	defer b.Close()
	return b.Round(ctx), nil
}

// Probe is Discover, plus what each peer says about itself now.
func Probe(ctx context.Context, node Node) (*peerset.Set, *barrier.View, error) {
	a := newAgent(Config{Node: node})
	ctx, cancel := sleep.WithTimeout(ctx, a.Timeout)
	defer cancel()
	found, err := Discover(ctx, node, false)
	if err != nil {
		return found, nil, err
	}
	defer func() { _ = a.close(nil) }() // only a goroutine was started
	a.found = found
	if a.plan, err = seed.New(a.spec(*found)); err != nil {
		return found, nil, err
	}
	view, err := a.askPeersOnce(ctx)
	return found, &view, err
}
