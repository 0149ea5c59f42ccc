package agent

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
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
	// callerExpiry is how long an etcd that cannot be asked counts as running after its last connection.
	callerExpiry = 10 * time.Second
	// defaultPeerPort is where etcd listens for peers unless listen-peer-urls is set.
	defaultPeerPort = 2380
)

// unlistedEtcdConnected reports whether an etcd outside the plan has connected to the peer port and may
// be of this node's cluster. The plan is then stale, and a bootstrap would start a second cluster. It
// waits for such a connection only where lists are expected to go stale: if nodes may join, or if the
// list is etcd's own initial-cluster.
func (a *agent) unlistedEtcdConnected(ctx context.Context) bool {
	if a.Quorum == QuorumNone || a.isRecovery() {
		return false
	}
	b := a.barrier
	mayBeStale := a.mayJoin() || a.Discovery.FromInitialCluster()
	var wait time.Duration
	switch {
	case b == nil && (!mayBeStale || a.onlyDefaultPeerListener()):
		return false
	case b == nil:
		var err error
		if b, err = barrier.Open(ctx, a.barrierConfig()); err != nil {
			a.Log.Info("cannot listen for a running cluster before the bootstrap", zap.Error(err))
			return false
		}
		defer b.Close()
		wait = listenAloneTime
		a.ownCluster.awaitedCallers = true
	case mayBeStale:
		wait = listenTime - a.port.age()
	}
	if !awaitCallers(ctx, wait) {
		return false
	}
	a.ownCluster.askCallers(ctx, b, a.plan)
	if a.choosesCluster() {
		a.ownCluster.Ownership = decision.OwnCluster(a.clusterEvidence())
		return a.ownCluster.Basis != decision.NoCluster
	}
	for _, answer := range a.ownCluster.callerAnswers {
		if _, listed := answer.MemberAt(a.plan.Self.PeerURLs); listed {
			a.bootstrap.unlistedCaller = answer
			return true
		}
	}
	return false
}

// onlyDefaultPeerListener reports whether this node has etcd's default peer listener, to which no other host can connect,
// and does not expect to join a cluster.
func (c *Config) onlyDefaultPeerListener() bool {
	custom := func(l etcdconf.Listener) bool { return l.Host != "localhost" || l.Port != defaultPeerPort }
	return !c.mayJoin() && !slices.ContainsFunc(c.Etcd.PeerListeners(), custom)
}

// awaitCallers gives running etcds time to connect, and reports whether it was not interrupted. It leaves half
// of the remaining --timeout for the steps that follow.
func awaitCallers(ctx context.Context, wait time.Duration) bool {
	if deadline, limited := ctx.Deadline(); limited {
		wait = min(wait, time.Until(deadline)/2)
	}
	return wait <= 0 || sleep.For(ctx, wait) == nil
}

// askCallers asks each etcd outside the plan that has connected during this run for its members. The
// members of the plan are asked by the barrier.
func (o *ownCluster) askCallers(ctx context.Context, b *barrier.Barrier, plan *seed.Plan) {
	for _, c := range b.AllCallers() {
		same := func(known barrier.Caller) bool {
			return known.From == c.From && known.To == c.To && known.Cluster == c.Cluster
		}
		o.callers = append(slices.DeleteFunc(o.callers, same), c)
	}
	callers := outsidePlan(o.callers, plan)
	ctx, cancel := context.WithTimeout(ctx, barrier.RoundTime/2)
	defer cancel()
	answers := make([]barrier.EtcdAnswer, len(callers))
	var wg sync.WaitGroup
	for i, c := range callers {
		if !hosturl.Share(c.PeerURLs, plan.Self.PeerURLs) { // two members that both advertise localhost
			wg.Go(func() { answers[i] = b.AskEtcd(ctx, c.PeerURLs, barrier.Question{}) })
		}
	}
	wg.Wait()
	o.callerAnswers = slices.DeleteFunc(answers, func(answer barrier.EtcdAnswer) bool { return answer.Kind != barrier.Etcd })
}

// outsidePlan returns the callers that are none of the plan's other members.
func outsidePlan(callers []barrier.Caller, plan *seed.Plan) []barrier.Caller {
	return slices.DeleteFunc(slices.Clone(callers), func(c barrier.Caller) bool {
		return slices.ContainsFunc(plan.Members, func(m seed.Member) bool {
			return m.ID != plan.MemberID && hosturl.Share(m.PeerURLs, c.PeerURLs)
		})
	})
}

// startsCluster reports whether a step writes the seed of a new cluster.
func startsCluster(step decision.Step) bool {
	return step == decision.StepCommit || step == decision.StepSeedAlone
}
