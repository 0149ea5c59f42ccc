package agent

import (
	"context"
	"slices"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/repair"
)

// etcdctl is the command with the endpoints and certificates that this node knows.
func (a *agent) etcdctl(peers []barrier.PeerView) string {
	var endpoints []string
	for i := range peers {
		for _, l := range peers[i].Last.Members {
			for _, u := range l.ClientURLs {
				if !slices.Contains(endpoints, u) && !hosturl.Same(l.PeerURLs, a.plan.Self.PeerURLs) {
					endpoints = append(endpoints, u)
				}
			}
		}
	}
	if len(endpoints) == 0 { // it has published no client URL: take the port of this node's own configuration
		for i := range peers {
			endpoints = append(endpoints, a.Etcd.ClientURLsOn(hostOf(&peers[i]))...)
		}
	}
	return a.Commands.Etcdctl(endpoints)
}

// aside moves a seed out of etcd's way: an etcd that finds it would start from it, whatever
// its flags say. The log is moved too, because etcd empties the wal-dir when it makes a new
// log.
func (a *agent) aside(suffix string) []string {
	return repair.MoveAside(a.state, a.Etcd.WALDir, suffix)
}

// entry prints how this node joins a running cluster, in place of the entry that has its URLs,
// if there is one.
func (a *agent) entry(peers []barrier.PeerView) []string {
	for i := range peers {
		list := peers[i].Last.Members
		if !a.partial(list) && !slices.ContainsFunc(list, func(l barrier.Member) bool { return hosturl.Same(l.PeerURLs, a.plan.Self.PeerURLs) }) {
			return a.addition(peers)
		}
	}
	return a.replacement(peers)
}

// replacement is member remove, then the commands of addition. It is for the entry that has
// this node's URLs.
func (a *agent) replacement(peers []barrier.PeerView) []string {
	id := a.plan.MemberID.String()
	for i := range peers {
		for _, l := range peers[i].Last.Members {
			if hosturl.Same(l.PeerURLs, a.plan.Self.PeerURLs) {
				id = l.ID
			}
		}
	}
	return append([]string{repair.Remove(a.etcdctl(peers), id)}, a.addition(peers)...)
}

// addition is member add as a learner, repeated in the same way until it is listed, a start of the
// same service, and the promotion.
func (a *agent) addition(peers []barrier.PeerView) []string {
	return a.commandsBeside(peers).Add(a.etcdctl(peers), a.plan.Self.Name, a.plan.Self.PeerURLs)
}

// comeback adds a removed member to its cluster again, on an empty disk. Its data name the other
// members. If they do not say which member it was, the start with the empty disk prints the rest.
func (a *agent) comeback(ctx context.Context) []string {
	var endpoints []string
	for _, m := range a.state.Members {
		switch {
		case m.ID == a.state.MemberID:
		case len(m.ClientURLs) > 0:
			endpoints = append(endpoints, m.ClientURLs...)
		case len(m.PeerURLs) > 0: // not published yet
			endpoints = append(endpoints, a.Etcd.ClientURLsOn(hosturl.Host(m.PeerURLs[0]))...)
		}
	}
	aside := a.aside("removed")
	name, peerURLs := a.oldSeat(ctx)
	if len(peerURLs) == 0 || len(endpoints) == 0 {
		return append(aside, a.Commands.Rerun...)
	}
	return append(aside, a.Commands.Add(a.Commands.Etcdctl(endpoints), name, peerURLs)...)
}

// oldSeat is the name and the peer URLs of a member that may be missing in its own data: from
// the record of its seed, or, if stock etcd made the data, from discovery.
func (a *agent) oldSeat(ctx context.Context) (name string, peerURLs []string) {
	if self := a.state.Self; self != nil {
		return self.Name, self.PeerURLs
	}
	if r := a.state.Record; r != nil && len(r.PeerURLs) > 0 {
		return r.Name, r.PeerURLs
	}
	provider, err := a.finder().Open()
	if err != nil {
		return "", nil
	}
	found, err := a.findOnce(ctx, provider, false)
	if err != nil {
		a.Log.Info("discovery does not say which member this node was", zap.Error(err))
		return "", nil
	}
	return found.Peer().Name, found.Peer().PeerURLs
}

// commandsBeside returns the commands for a rerun beside a running cluster. A node joins a cluster
// of etcd 3.4 only if it states which etcd it runs.
func (a *agent) commandsBeside(peers []barrier.PeerView) repair.Commands {
	old := slices.ContainsFunc(peers, func(p barrier.PeerView) bool { return etcdconf.Older(p.Last.Version, "3.5.0") })
	if old && a.EtcdVersion == "" && a.AskVersion == nil {
		return a.Commands.WithVersion()
	}
	return a.Commands
}
