package locate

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
	"go.uber.org/zap/zapcore"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/logonce"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/report/exit"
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

// TestSearchWaitsForDiscovery: discovery gets half of --timeout, and the wait is in the log.
func TestSearchWaitsForDiscovery(t *testing.T) {
	for timeout, answers := range map[time.Duration]bool{0: true, 12 * time.Second: true, 8 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			var logged strings.Builder
			display := progress.NewDisplay(io.Discard, false)
			display.SetLogger(logTo(&logged))
			finder := &peerset.Finder{
				Etcd: &etcdconf.Config{}, Log: zap.NewNop(),
				Source: "slow:", Size: 1,
				Registry: discovery.Registry{"slow": func(*url.URL, discovery.Env) (discovery.Provider, error) { return slowSource{}, nil }},
			}
			target := Target{Finder: finder, Endpoints: []string{"unix://none:1"}}
			at := (&Search{Target: target, Timeout: timeout, Progress: display}).discover(t.Context())
			if (at.DiscoveryErr == nil) != answers || !strings.Contains(logged.String(), "waiting: discovery") {
				t.Errorf("--timeout=%s: error %v, log %q", timeout, at.DiscoveryErr, logged.String())
			}
		})
	}
}

func logTo(w io.Writer) *zap.Logger {
	return zap.New(zapcore.NewCore(zapcore.NewJSONEncoder(zap.NewProductionEncoderConfig()), zapcore.AddSync(w), zap.InfoLevel))
}

// TestFailedDiscovery checks each case twice, because a command that retries must warn only once.
func TestFailedDiscovery(t *testing.T) {
	down := &exit.Error{Status: exit.Incomplete, Msg: "no answer"}
	wrong := &exit.Error{Status: exit.Config, Msg: "no such plugin"}
	member := &etcdconf.Config{}
	for _, tt := range []struct {
		name     string
		node     *etcdconf.Config
		at       Cluster
		want     exit.Status
		warnings int
	}{
		{"no failure", nil, Cluster{}, exit.Done, 0},
		{"off a member", nil, Cluster{DiscoveryErr: down}, exit.Incomplete, 0},
		{"with endpoints", nil, Cluster{DiscoveryErr: down, Endpoints: []string{"a:1"}}, exit.Done, 0},
		{"on a member", member, Cluster{DiscoveryErr: down}, exit.Done, 1},
		{"a wrong setting", member, Cluster{DiscoveryErr: wrong, Endpoints: []string{"a:1"}}, exit.Config, 0},
	} {
		var logged strings.Builder
		s := &Search{Target: Target{Node: tt.node, Log: logonce.Wrap(logTo(&logged))}}
		for range 2 {
			if got := exit.Of(s.checkDiscovery(t.Context(), tt.at)); got != tt.want {
				t.Errorf("%s: status %d, want %d", tt.name, got, tt.want)
			}
		}
		if got := strings.Count(logged.String(), "discovery failed"); got != tt.warnings {
			t.Errorf("%s: %d warnings, want %d", tt.name, got, tt.warnings)
		}
	}
}
