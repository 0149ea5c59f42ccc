// Package locate finds the client URLs at which a running cluster answers.
package locate

import (
	"context"
	"slices"
	"time"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
)

// Cluster is where the running cluster is to be asked.
type Cluster struct {
	Peers     []discovery.Peer // may be incomplete if Err is set
	Err       error            // of discovery
	Endpoints []string
	Access    etcdclient.Access // dials the addresses that discovery returned
}

// Open connects to members. The login gets half of the time that is left, because it blocks without a
// quorum, and the caller then asks in another way.
func (at Cluster) Open(ctx context.Context, endpoints []string) (*etcdclient.Client, error) {
	ctx, cancel := halfOfTimeLeft(ctx)
	defer cancel()
	return etcdclient.OpenContext(ctx, endpoints, at.Access)
}

func halfOfTimeLeft(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithTimeout(ctx, time.Until(deadline)/2)
	}
	return context.WithCancel(ctx)
}

// Discover asks discovery once, unless finder is nil. Endpoints that are given are kept.
func Discover(ctx context.Context, finder *peerset.Finder, endpoints []string, access etcdclient.Access) Cluster {
	at := Cluster{Endpoints: endpoints, Access: access}
	if finder != nil {
		var provider discovery.Provider
		if provider, at.Err = finder.Open(); at.Err == nil {
			at.Peers, at.Err = finder.PeersNow(ctx, provider, false)
		}
	}
	book := &peerset.AddressBook{}
	book.Update(at.Peers)
	at.Access.Dial = book.Dial
	if finder != nil && len(endpoints) == 0 {
		at.Endpoints = finder.Endpoints(at.Peers)
		at.Endpoints = reachableEndpoints(ctx, finder.Etcd, at)
	}
	return at
}

// Others returns the client URLs of the other members, for a node on which no etcd runs.
func Others(ctx context.Context, etcd *etcdconf.Config, found peerset.Set, access etcdclient.Access) []string {
	finder := peerset.Finder{Etcd: etcd}
	at := Cluster{Peers: slices.Delete(slices.Clone(found.Peers), found.Self, found.Self+1), Access: access}
	at.Endpoints = finder.Endpoints(at.Peers)
	own := func(u string) bool { return slices.Contains(etcd.AdvertiseClients, u) }
	if reachable := slices.DeleteFunc(slices.Clone(reachableEndpoints(ctx, etcd, at)), own); len(reachable) > 0 {
		return reachable
	}
	return at.Endpoints
}

// reachableEndpoints corrects the endpoints that were derived from the peers' hosts. If none of them
// accepts a connection, clients may have a network of their own. The client URLs then come
// from the peer ports, or else from this node's configuration.
func reachableEndpoints(ctx context.Context, etcd *etcdconf.Config, at Cluster) []string {
	ctx, cancel := halfOfTimeLeft(ctx)
	defer cancel()
	probing, stop := halfOfTimeLeft(ctx)
	defer stop()
	if len(at.Peers) == 0 || at.Access.Connects(probing, at.Endpoints) {
		return at.Endpoints
	}
	var peerURLs []string
	for _, p := range at.Peers {
		peerURLs = append(peerURLs, p.PeerURLs...)
	}
	peers := etcdclient.AccessOf(etcd.PeerTLS, etcd.PeerListeners())
	peers.Dial = at.Access.Dial
	if urls := peers.AdvertisedClientURLs(ctx, peerURLs); len(urls) > 0 {
		return urls
	}
	urls := slices.Concat(at.Endpoints, etcd.AdvertiseClients)
	slices.Sort(urls)
	return slices.Compact(urls)
}
