package diagnosis

import (
	"slices"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/repair"
)

// etcdctl is the command with the endpoints and certificates that this node knows.
func (f *Facts) etcdctl(peers []barrier.PeerView) string {
	var endpoints []string
	for i := range peers {
		for _, l := range peers[i].Last.Members {
			for _, u := range l.ClientURLs {
				if !slices.Contains(endpoints, u) && !hosturl.Same(l.PeerURLs, f.Plan.Self.PeerURLs) {
					endpoints = append(endpoints, u)
				}
			}
		}
	}
	if len(endpoints) == 0 { // it has published no client URL: take the port of this node's own configuration
		for i := range peers {
			endpoints = append(endpoints, f.Etcd.ClientURLsOn(peers[i].Host())...)
		}
	}
	return f.Commands.Etcdctl(endpoints)
}

// aside moves a seed out of etcd's way: an etcd that finds it would start from it, whatever
// its flags say. The log is moved too, because etcd empties the wal-dir when it makes a new
// log.
func (f *Facts) aside(suffix string) []string {
	return repair.MoveAside(f.State, f.Etcd.WALDir, suffix)
}

// entry prints how this node joins a running cluster, in place of the entry that has its URLs,
// if there is one.
func (f *Facts) entry(peers []barrier.PeerView) []string {
	for i := range peers {
		list := peers[i].Last.Members
		if !f.partial(list) && !slices.ContainsFunc(list, func(l barrier.Member) bool { return hosturl.Same(l.PeerURLs, f.Plan.Self.PeerURLs) }) {
			return f.addition(peers)
		}
	}
	return f.replacement(peers)
}

// replacement is member remove, then the commands of addition. It is for the entry that has
// this node's URLs.
func (f *Facts) replacement(peers []barrier.PeerView) []string {
	id := f.Plan.MemberID.String()
	for i := range peers {
		for _, l := range peers[i].Last.Members {
			if hosturl.Same(l.PeerURLs, f.Plan.Self.PeerURLs) {
				id = l.ID
			}
		}
	}
	return append([]string{repair.Remove(f.etcdctl(peers), id)}, f.addition(peers)...)
}

// addition is member add as a learner, repeated in the same way until it is listed, a start of the
// same service, and the promotion.
func (f *Facts) addition(peers []barrier.PeerView) []string {
	return f.commandsBeside(peers).Add(f.etcdctl(peers), f.Plan.Self.Name, f.Plan.Self.PeerURLs)
}

// Comeback adds a removed member to its cluster again, on an empty disk. Its data name the other
// members. If they do not say which member it was, the start with the empty disk prints the rest.
func (f *Facts) Comeback() []string {
	var endpoints []string
	for _, m := range f.State.Members {
		switch {
		case m.ID == f.State.MemberID:
		case len(m.ClientURLs) > 0:
			endpoints = append(endpoints, m.ClientURLs...)
		case len(m.PeerURLs) > 0: // not published yet
			endpoints = append(endpoints, f.Etcd.ClientURLsOn(hosturl.Host(m.PeerURLs[0]))...)
		}
	}
	aside := f.aside("removed")
	name, peerURLs := f.Former.Name, f.Former.PeerURLs
	if len(peerURLs) == 0 || len(endpoints) == 0 {
		return append(aside, f.Commands.Rerun...)
	}
	return append(aside, f.Commands.Add(f.Commands.Etcdctl(endpoints), name, peerURLs)...)
}

// commandsBeside returns the commands for a rerun beside a running cluster. A node joins a cluster
// of etcd 3.4 only if it states which etcd it runs.
func (f *Facts) commandsBeside(peers []barrier.PeerView) repair.Commands {
	old := slices.ContainsFunc(peers, func(p barrier.PeerView) bool { return etcdconf.Older(p.Last.Version, "3.5.0") })
	if old && !f.StatesVersion {
		return f.Commands.WithVersion()
	}
	return f.Commands
}
