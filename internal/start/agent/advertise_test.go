package agent

import (
	"testing"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
)

// TestBootstrapWithAdvertisedAddresses: the records have names, and each node advertises its address.
func TestBootstrapWithAdvertisedAddresses(t *testing.T) {
	t.Parallel()
	nodes := newLab(t, 2).nodes(t)
	for _, n := range nodes {
		n.flags = []etcdconf.Flag{etcdFlag("initial-advertise-peer-urls", "http://"+n.addr(n.ip))}
	}
	allOK(t, startAll(t, nodes))
	wantBootstrapped(t, nodes...)
	for _, n := range nodes {
		if got := n.state(t).Self.PeerURLs; len(got) != 1 || got[0] != n.peerURL(n.name) {
			t.Errorf("%s has the peer URLs %q, want that of its record", n.name, got)
		}
	}
}
