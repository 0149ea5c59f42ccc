package agent

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/seed"
)

// TestRecordsOnASecondNetwork checks that the member stays where its peers and its clients connect.
func TestRecordsOnASecondNetwork(t *testing.T) {
	t.Parallel()
	n := newLab(t, 3).node(t, "m1")
	n.writeStockData(t, func(i int, m *seed.Member) {
		m.PeerURLs = []string{"http://" + n.addr(n.lab.ip(11+i))}
		m.ClientURLs = []string{"http://" + n.lab.ip(11+i) + ":2379"}
	})
	n.recordVote(t)
	n.flags = append(n.flags, etcdFlag("listen-peer-urls", "http://"+n.addr("0.0.0.0")))
	startWith := func(second string) *running {
		return n.start(t, identifiedByAddr(n.currentIP), withTimeout(time.Millisecond), func(c *Config) {
			c.Handoff.ListenSelf = true
			c.Discovery.LocalAddrs = func(string) ([]netip.Addr, error) {
				return []netip.Addr{netip.MustParseAddr(n.ip), netip.MustParseAddr(second)}, nil
			}
		})
	}
	startWith(n.lab.ip(12)).wantStart(false)

	res := startWith(n.lab.ip(11)).ok()
	wantWarning(t, res, "starts with its stored peer URL")
	h := res.Handoff
	clientURLs := []string{"http://" + n.lab.ip(11) + ":2379"}
	if !slices.Equal(h.ListenPeerURLs, n.state(t).Self.PeerURLs) || !slices.Equal(h.AdvertiseClientURLs, clientURLs) {
		t.Errorf("the member has left its old network: %+v", h)
	}
}
