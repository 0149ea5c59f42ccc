package discovery

import (
	"net/netip"
	"slices"
	"testing"
)

func TestOrderedReadyHint(t *testing.T) {
	own := []netip.Addr{netip.MustParseAddr("192.0.2.10")}
	pods := func(names ...string) (peers []Peer) {
		for _, name := range names {
			peers = append(peers, Peer{Host: name + ".kv.ns.svc.cluster.local"})
		}
		return peers
	}
	for _, tt := range []struct {
		name, hostname string
		seen           []Peer
		position       int // -1 if the hint is ruled out
	}{
		{"only the first pod", "kv-0", pods("kv-0"), 0},
		{"only this pod's address", "kv-0", []Peer{{Addrs: own}}, 0},
		{"only another address", "kv-0", []Peer{{Addrs: []netip.Addr{netip.MustParseAddr("192.0.2.99")}}}, -1},
		{"a later pod exists", "kv-0", pods("kv-0", "kv-1"), -1},
		{"an earlier pod is missing", "kv-2", pods("kv-0", "kv-2"), -1},
		{"the cluster grows", "kv-3", pods("kv-0", "kv-1", "kv-2", "kv-3"), 1},
		{"no StatefulSet", "kv", pods("a", "kv"), -1},
	} {
		hints := withOrderedReady([]string{"x", "y"}, tt.seen, Local{Hostname: tt.hostname, Addrs: own})
		if got := slices.Index(hints, orderedReadyHint); got != tt.position {
			t.Errorf("%s: the hint is at %d, want %d", tt.name, got, tt.position)
		}
	}
}
