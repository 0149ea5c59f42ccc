package peerset

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

// aliasTime limits the lookups of advertised names that the answer of discovery does not explain.
const aliasTime = time.Second

// CheckAdvertise refuses advertised URLs of etcd's configuration that contradict this node's entry.
// As in etcd, a peer URL may have another host than the entry if it leads to the same address and
// port. The entry's URL is then used.
//
// An address, and the first labels of the entry's host, need no request. Any other name goes to the
// system's resolver.
func (f *Finder) CheckAdvertise(ctx context.Context, found Set) error {
	if f.FromInitialCluster() { // there is nothing to compare etcd's configuration with
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, aliasTime)
	defer cancel()
	etcd := *f.Etcd
	elsewhere := func(raw string) bool { return !f.leadsToSelf(ctx, raw, found) }
	if !slices.ContainsFunc(etcd.AdvertisePeerURLs, elsewhere) {
		etcd.AdvertisePeerURLs = nil
	}
	self := found.Peer()
	return etcd.CheckAdvertise(len(found.Peers), self.PeerURLs, self.ClientURLs)
}

// leadsToSelf reports whether a URL is another spelling of one of this node's peer URLs.
func (f *Finder) leadsToSelf(ctx context.Context, raw string, found Set) bool {
	u, err := hosturl.Parse(raw)
	if err != nil {
		return false
	}
	var hosts []string // of the entry's URLs with this scheme and port
	for _, listed := range found.Peer().PeerURLs {
		if own, err := hosturl.Parse(listed); err == nil && own.Scheme == u.Scheme && own.Port == u.Port {
			hosts = append(hosts, own.Host)
		}
	}
	if len(hosts) == 0 {
		return false
	}
	if slices.Contains(hosts, u.Host) {
		return true
	}
	if addr, err := netip.ParseAddr(u.Host); err == nil {
		return found.onlySelfAt([]netip.Addr{addr})
	}
	if found.onlySelfShortenedTo(u.Host) {
		return true
	}
	addrs, _ := f.resolver()(ctx, "ip", u.Host) // a name without an address leads nowhere
	return found.onlySelfAt(addrs)
}

// onlySelfShortenedTo reports whether a name is the first labels of this node's host, and of no other host.
func (f Set) onlySelfShortenedTo(name string) bool {
	shortened := func(p discovery.Peer) bool { return !hosturl.IsIP(p.Host) && strings.HasPrefix(p.Host, name+".") }
	other := func(p discovery.Peer) bool { return p.Host != f.Peer().Host && shortened(p) }
	return shortened(f.Peer()) && !slices.ContainsFunc(f.Peers, other)
}

// onlySelfAt reports whether the addresses include one of this node's entry, and none that only other
// peers have. A name that all members share therefore does not lead to this one.
func (f Set) onlySelfAt(addrs []netip.Addr) bool {
	own := false
	for _, addr := range addrs {
		has := func(p discovery.Peer) bool { return slices.Contains(p.Addrs, addr.Unmap()) }
		switch {
		case has(f.Peer()):
			own = true
		case slices.ContainsFunc(f.Peers, has):
			return false
		}
	}
	return own
}
