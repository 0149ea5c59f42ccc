package agent

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/seed"
)

func TestBypassesSystemResolver(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		options peerset.Options
		want    bool
	}{
		{peerset.Options{}, false},
		{peerset.Options{Source: "srv://example.org?service=etcd", ResolvConf: "/etc/resolv.conf"}, false},
		{peerset.Options{Source: "file:///etc/peers.yaml"}, false},
		{peerset.Options{Source: "https://example.org/peers?server=a"}, false},
		{peerset.Options{Source: "srv://service.consul?service=etcd&server=127.0.0.1:8600"}, true},
		{peerset.Options{Source: "DNS://etcd.example.org?server=192.0.2.53"}, true},
		{peerset.Options{Source: "file:///etc/peers.yaml", DNSServers: []netip.AddrPort{netip.MustParseAddrPort("192.0.2.53:53")}}, true},
		{peerset.Options{Source: "srv://example.org", ResolvConf: "/etc/etcd/resolv.conf"}, true},
		{peerset.Options{Source: "exec:hosts?match=etcd-*"}, true},
	} {
		if got := bypassesSystemResolver(&tt.options); got != tt.want {
			t.Errorf("%+v: got %t, want %t", tt.options, got, tt.want)
		}
	}
}

// TestUnresolvedNamesWarning boots members whose system resolver lacks the name of m3.
func TestUnresolvedNamesWarning(t *testing.T) {
	t.Parallel()
	l := newLab(t, 3)
	l.hosts = map[string]string{"m1.example.org": l.ip(1), "m2.example.org": l.ip(2)}
	nodes := l.nodes(t)
	var mu sync.Mutex
	asked := map[string][]string{}
	throughPlugin := func(n *node) func(*Config) {
		return func(c *Config) {
			c.Discovery.Registry["exec"] = c.Discovery.Registry["lab"]
			c.Discovery.Source = "exec:" + n.name
			c.Discovery.Resolve = func(ctx context.Context, network, host string) ([]netip.Addr, error) {
				if s, err := seed.Inspect(n.data, n.wal); err != nil || s.Kind != seed.Valid || s.Pending {
					t.Errorf("%s looks %s up before its seed is released", n.name, host)
				}
				mu.Lock()
				defer mu.Unlock()
				asked[n.name] = append(asked[n.name], host)
				return n.resolve(ctx, network, host)
			}
		}
	}
	var runs []*running
	for _, n := range nodes {
		runs = append(runs, n.start(t, throughPlugin(n)))
	}
	allOK(t, runs)
	for _, r := range runs {
		warnings := strings.Join(r.res.Warnings, "\n")
		want := r.n.name != "m3" // etcd does not connect to itself.
		if got := strings.Contains(warnings, "no such host: m3.example.org"); got != want || strings.Contains(warnings, "m2.example.org") {
			t.Errorf("%s warns %q; want a warning of m3 only: %t", r.n.name, warnings, want)
		}
		if len(asked[r.n.name]) != 2 {
			t.Errorf("%s has looked up %q, want each other member once", r.n.name, asked[r.n.name])
		}
	}
	if warnings := nodes[0].start(t, throughPlugin(nodes[0])).ok().Warnings; strings.Contains(strings.Join(warnings, "\n"), "no such host") {
		t.Errorf("a restart warns %q, want no check of the names", warnings)
	}
}

// TestUnresolvedNamesNeedsAnAnswer checks that only a negative answer counts, and that no answer is
// awaited for long.
func TestUnresolvedNamesNeedsAnAnswer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var a agent
		a.Discovery.Resolve = func(ctx context.Context, _, host string) ([]netip.Addr, error) {
			switch host {
			case "known":
				return []netip.Addr{netip.MustParseAddr("192.0.2.1")}, nil
			case "missing":
				return nil, &net.DNSError{IsNotFound: true}
			case "servfail":
				return nil, &net.DNSError{IsTemporary: true}
			}
			<-ctx.Done()
			return nil, &net.DNSError{IsTimeout: true}
		}
		start := time.Now()
		got := a.unresolvedNames(t.Context(), []string{"dropped", "dropped-too", "known", "missing", "servfail"})
		if took := time.Since(start); !slices.Equal(got, []string{"missing"}) || took != time.Second {
			t.Errorf("got %q after %s, want only the missing name after a second", got, took)
		}
	})
}
