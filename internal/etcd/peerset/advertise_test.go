package peerset

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/dial"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

func TestCheckAdvertise(t *testing.T) {
	t.Parallel()
	addrs := func(list string) (all []netip.Addr) {
		for s := range strings.FieldsSeq(list) {
			all = append(all, netip.MustParseAddr(s))
		}
		return all
	}
	peer := func(host, list string) discovery.Peer {
		return discovery.Peer{Host: host, Port: 2380, Addrs: addrs(list), PeerURLs: []string{"http://" + host + ":2380"}}
	}
	found := Set{Peers: []discovery.Peer{peer("m1.lab.example.org", "192.0.2.1 2001:db8::1"), peer("m2.lab.example.org", "192.0.2.2")}}
	system := map[string]string{"alias": "::ffff:192.0.2.1", "m2": "192.0.2.2", "all": "192.0.2.1 192.0.2.2"}
	for _, tt := range []struct {
		urls    string
		ok      bool
		lookups int
	}{
		{"", true, 0},
		{"http://m1.lab.example.org:2380", true, 0},
		{"http://192.0.2.1:2380", true, 0},
		{"http://192.0.2.1:2380 http://[2001:DB8::1]:2380", true, 0},
		{"http://M1:2380", true, 0},
		{"http://m1.lab:2380", true, 0},
		{"http://alias:2380", true, 1},
		{"http://192.0.2.1:2381", false, 0},
		{"https://192.0.2.1:2380", false, 0},
		{"http://192.0.2.2:2380", false, 0},
		{"http://127.0.0.1:2380", false, 0},
		{"http://192.0.2.1:2380 http://192.0.2.9:2380", false, 0},
		{"http://m2:2380", false, 1},
		{"http://all:2380", false, 1},
		{"http://m:2380", false, 1},
	} {
		lookups := 0
		f := Finder{
			Etcd: &etcdconf.Config{AdvertisePeerURLs: strings.Fields(tt.urls)},
			Resolve: func(_ context.Context, _, host string) ([]netip.Addr, error) {
				lookups++
				return addrs(system[host]), nil
			},
		}
		if err := f.CheckAdvertise(t.Context(), found); (err == nil) != tt.ok || lookups != tt.lookups {
			t.Errorf("%q: got %v after %d lookups, want accepted: %t after %d", tt.urls, err, lookups, tt.ok, tt.lookups)
		}
	}
}

func TestExpiredLookupOfAnAliasIsNoMistake(t *testing.T) {
	t.Parallel()
	found := Set{Peers: []discovery.Peer{{Host: "m1.example.org", Port: 2380, PeerURLs: []string{"http://m1.example.org:2380"}}}}
	f := Finder{
		Etcd: &etcdconf.Config{AdvertisePeerURLs: []string{"http://alias:2380"}},
		Resolve: func(_ context.Context, _, host string) ([]netip.Addr, error) {
			return nil, &net.DNSError{Name: host, Err: "i/o timeout", IsTimeout: true}
		},
	}
	err := f.CheckAdvertise(t.Context(), found)
	if !dial.LookupExpired(err) || exit.Of(err) == exit.Config || !strings.Contains(err.Error(), "lookup alias") {
		t.Errorf("got %v with status %d, want the expired lookup, and no error of the configuration", err, exit.Of(err))
	}
}
