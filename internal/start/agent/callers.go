package agent

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/seed"
)

const (
	// listenTime is how long a node listens for a running cluster before a bootstrap. etcd retries
	// a peer that refuses connections every 100 ms.
	listenTime = 300 * time.Millisecond
	// listenAloneTime is the same for a list of one, where no other node listens. It also covers the
	// first retransmission of a connection attempt that was dropped while the host was down.
	listenAloneTime = time.Second
)

// heardUnlisted reports whether an etcd outside the plan has connected to the peer port and lists this
// node's URL. The plan is then stale, and a bootstrap would start a second cluster. It waits for such
// a connection only where lists are expected to go stale: if nodes may join, or if the list is etcd's
// own initial-cluster.
func (a *agent) heardUnlisted(ctx context.Context) bool {
	if a.Quorum == QuorumNone || a.recovers() {
		return false
	}
	b, wait, mayBeStale := a.barrier, time.Duration(0), a.joins() || a.Discovery.FromInitialCluster()
	switch {
	case b == nil && !mayBeStale:
		return false
	case b == nil:
		var err error
		if b, err = barrier.Open(ctx, a.barrierConfig()); err != nil {
			a.Log.Info("cannot listen for a running cluster before the bootstrap", zap.Error(err))
			return false
		}
		defer b.Close()
		wait = listenAloneTime
	case mayBeStale:
		wait = listenTime - time.Since(a.barrierOpened)
	}
	if deadline, limited := ctx.Deadline(); limited { // the bootstrap itself needs time, too
		wait = min(wait, time.Until(deadline)/2)
	}
	if wait > 0 && sleep.For(ctx, wait) != nil {
		return false
	}
	a.caller = dialBack(ctx, b, a.plan)
	return a.caller.Kind == barrier.Etcd
}

// dialBack returns the answer of a caller outside the plan that lists this node, or the zero value. The
// members of the plan are asked by the barrier.
func dialBack(ctx context.Context, b *barrier.Barrier, plan *seed.Plan) barrier.EtcdAnswer {
	callers := slices.DeleteFunc(b.AllCallers(), func(c barrier.Caller) bool {
		return slices.ContainsFunc(plan.Members, func(m seed.Member) bool { return hosturl.Share(m.PeerURLs, c.PeerURLs) })
	})
	ctx, cancel := context.WithTimeout(ctx, barrier.RoundTime/2)
	defer cancel()
	answers := make(chan barrier.EtcdAnswer, len(callers))
	for _, c := range callers {
		go func() { answers <- b.AskEtcd(ctx, c.PeerURLs, barrier.Question{}) }()
	}
	for range callers {
		answer := <-answers
		if _, listed := answer.MemberAt(plan.Self.PeerURLs); listed {
			return answer
		}
	}
	return barrier.EtcdAnswer{}
}

// startsCluster reports whether a step writes the seed of a new cluster.
func startsCluster(step decision.Step) bool {
	return step == decision.StepCommit || step == decision.StepSeedAlone
}
