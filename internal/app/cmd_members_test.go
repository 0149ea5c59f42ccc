package app

import (
	"context"
	"io"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/ops/locate"
	"github.com/etcdinit/etcdinit/internal/report/progress"
)

// slowSource answers after five seconds.
type slowSource struct{}

func (slowSource) Discover(ctx context.Context) ([]discovery.Peer, error) {
	if err := sleep.For(ctx, 5*time.Second); err != nil {
		return nil, err
	}
	return []discovery.Peer{{
		Name: "a", Host: "192.0.2.1", Port: 2380, Addrs: []netip.Addr{netip.MustParseAddr("192.0.2.1")},
		PeerURLs: []string{"http://192.0.2.1:2380"}, ClientURLs: []string{"http://192.0.2.1:2379"},
	}}, nil
}

// TestMembersWaitsForDiscovery: discovery gets half of --timeout, and the wait is in the log.
func TestMembersWaitsForDiscovery(t *testing.T) {
	for timeout, answers := range map[time.Duration]bool{0: true, 12 * time.Second: true, 8 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			var logged strings.Builder
			log, err := newLogger("info", "json", &logged)
			if err != nil {
				t.Fatal(err)
			}
			a := &app{progress: progress.NewDisplay(io.Discard, false)}
			a.progress.SetLogger(log)
			finder := &peerset.Finder{Etcd: &etcdconf.Config{}, Log: zap.NewNop(), Options: peerset.Options{
				Source: "slow:", Size: 1,
				Registry: discovery.Registry{"slow": func(*url.URL, discovery.Env) (discovery.Provider, error) { return slowSource{}, nil }},
			}}
			target := locate.Target{Finder: finder, Endpoints: []string{"unix://none:1"}}
			at := a.discoverCluster(t.Context(), clusterConfig{target: target, timeout: timeout})
			if (at.DiscoveryErr == nil) != answers || !strings.Contains(logged.String(), "waiting: discovery") {
				t.Errorf("--timeout=%s: error %v, log %q", timeout, at.DiscoveryErr, logged.String())
			}
		})
	}
}
