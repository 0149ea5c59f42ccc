package agent

import (
	"context"
	"errors"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/etcdversion"
	"github.com/etcdinit/etcdinit/internal/base/logonce"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/diagnosis"
	"github.com/etcdinit/etcdinit/internal/start/peertls"
	"github.com/etcdinit/etcdinit/seed"
)

// Discover returns the peers, and which of them this node is. See peerset.Finder.Discover.
func Discover(ctx context.Context, n Node, waitForSelf bool) (*peerset.Set, error) {
	ctx, cancel := sleep.WithTimeout(ctx, n.Timeout)
	defer cancel()
	var waiting lastWait
	onWait := waiting.recordThen(n.OnWait) // The error after a signal names the last wait.
	finder := &peerset.Finder{Options: n.Discovery, Etcd: n.Etcd, Log: logonce.Wrap(n.Log), OnWait: onWait}
	facts := &diagnosis.Facts{Etcd: n.Etcd, Source: n.Discovery.Source, Pod: n.Discovery.Pod, Commands: n.Commands}
	found, err := finder.Discover(ctx, waitForSelf)
	if err != nil && waitForSelf && sleep.Canceled(ctx) {
		what, why := waiting.last()
		err = interruptionError(err, what, why, facts)
	}
	return found, explainDiscovery(err, finder, facts)
}

// explainDiscovery adds to an error of discovery how this node would be recognised. Any other error
// is returned as it is.
func explainDiscovery(err error, finder *peerset.Finder, facts *diagnosis.Facts) error {
	e, ok := errors.AsType[*discovery.Error](err)
	if !ok {
		return err
	}
	var node diagnosis.Identity
	node.Local, node.Err = finder.Local()
	if len(e.Seen) > 0 { // Discovery has returned some peers, perhaps not all.
		_, matchErr := finder.Match(e.Seen)
		mismatch, known := errors.AsType[*discovery.Error](matchErr)
		node.Missing = known && mismatch.Kind == discovery.NotSelf
	}
	return facts.DiscoveryFailed(err, node)
}

// DiscoverAndProbe is Discover, plus what each peer reports about itself now.
func DiscoverAndProbe(ctx context.Context, n Node) (*peerset.Set, *barrier.View, error) {
	ctx, cancel := sleep.WithTimeout(ctx, n.Timeout)
	defer cancel()
	found, err := Discover(ctx, n, false /* waitForSelf */)
	if err != nil {
		return found, nil, err
	}
	dir := seed.Spec{DataDir: n.Etcd.DataDir, WALDir: n.Etcd.WALDir, Token: n.Etcd.Token()}
	plan, err := seed.New(found.Spec(dir, n.Etcd))
	if err != nil {
		return found, nil, err
	}
	start := barrier.Start{Plan: barrierPlan(plan), State: barrier.Waiting}
	view, err := n.probe(ctx, "" /* etcdVersion */, start, found.Peers)
	return found, &view, err
}

// probe asks the members of a plan once, at the addresses of the given peers if they have any. start has
// the plan, and the state in which this node asks. etcdVersion selects the TLS rules, and may be "".
func (n *Node) probe(ctx context.Context, etcdVersion string, start barrier.Start, peers []discovery.Peer) (barrier.View, error) {
	return n.probeWithLookups(ctx, barrier.AwaitAllLookups, etcdVersion, start, peers)
}

// probeWithLookups is probe with a choice of the DNS lookups that may prolong the round.
func (n *Node) probeWithLookups(
	ctx context.Context, lookups barrier.Lookups, etcdVersion string, start barrier.Start, peers []discovery.Peer,
) (barrier.View, error) {
	book := peerset.AddressBook{System: n.Discovery.SystemResolver}
	book.Update(peers)
	prober := barrier.Prober{TLS: n.peerTLS(etcdVersion), Dial: book.Dial, Lookups: lookups, Log: n.Log}
	view, err := prober.Round(ctx, start)
	if err != nil {
		return view, configError(exit.ReasonPeerTLS, "cannot ask the peers", err)
	}
	return view, nil
}

func (n *Node) peerTLS(etcdVersion string) peertls.Config {
	t := n.Etcd.PeerTLS
	minor := etcdversion.Parse(etcdVersion).Minor()
	return peertls.Config{
		CertFile: t.CertFile, KeyFile: t.KeyFile, ClientCertFile: t.ClientCertFile, ClientKeyFile: t.ClientKeyFile,
		CAFile: t.TrustedCAFile, ClientCertAuth: t.ClientCertAuth, Auto: t.AutoTLS,
		AllowedCN: t.AllowedCN, AllowedHostname: t.AllowedHostname, CRLFile: t.CRLFile, SkipClientSAN: t.SkipClientSAN,
		CipherSuites: n.Etcd.CipherSuites, MinVersion: n.Etcd.TLSMinVersion, MaxVersion: n.Etcd.TLSMaxVersion, EtcdMinor: minor,
		Resolver: n.Discovery.SystemResolver,
	}
}

// ProbePlan probes the members of a plan once, and answers none.
func (n *Node) ProbePlan(ctx context.Context, plan barrier.Plan) (barrier.View, error) {
	start := barrier.Start{Plan: plan, State: barrier.Waiting}
	return n.probe(ctx, "" /* etcdVersion */, start, nil /* peers */)
}

// Announce answers on this node's peer port with a fixed state, until the barrier is closed. It asks nobody.
func (n *Node) Announce(ctx context.Context, state barrier.Start) (*barrier.Barrier, error) {
	cfg := barrier.Config{Start: state, TLS: n.peerTLS("" /* etcdVersion */), Log: n.Log}
	for _, l := range n.Etcd.PeerListeners() {
		if !l.Unix() {
			cfg.Listen = append(cfg.Listen, l.String())
		}
	}
	return barrier.Open(ctx, cfg)
}
