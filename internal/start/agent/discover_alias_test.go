package agent

import (
	"context"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/start/forecast"
	"github.com/etcdinit/etcdinit/internal/testkit/exittest"
	"github.com/etcdinit/etcdinit/internal/testkit/lengthy"
)

const aliasHost = "alias.example.net"

// advertiseAlias gives the node's peer URL another name in etcd's configuration. Each lookup of
// that name expires until answers is set.
func (n *node) advertiseAlias(answers *atomic.Bool) func(*Config) {
	n.hosts = map[string]string{aliasHost: n.ip}
	n.flags = append(n.flags, etcdFlag("initial-advertise-peer-urls", "http://"+aliasHost+":"+strconv.Itoa(int(n.port))))
	return func(c *Config) {
		c.Discovery.Resolve = func(ctx context.Context, network, host string) ([]netip.Addr, error) {
			if host == aliasHost && !answers.Load() {
				return nil, &net.DNSError{Err: "i/o timeout", Name: host, IsTimeout: true}
			}
			return n.resolve(ctx, network, host)
		}
	}
}

// TestBootstrapAwaitsAliasLookup checks that an expired lookup is not taken for a wrong setting, either
// by a bootstrap or by the forecast of a restart.
func TestBootstrapAwaitsAliasLookup(t *testing.T) {
	lengthy.Skip(t)
	t.Parallel()
	nodes := newLab(t, 3).nodes(t)
	var answers atomic.Bool
	resolver := nodes[0].advertiseAlias(&answers)
	run := nodes[0].start(t, resolver)
	run.sees("the name servers", "initial-advertise-peer-urls", "lookup "+aliasHost)
	answers.Store(true)
	allOK(t, append(startAll(t, nodes[1:]), run))
	wantBootstrapped(t, nodes...)

	wantForecast := func(want forecast.Action) {
		t.Helper()
		got := nodes[0].start(t, resolver).ok().Forecast
		if got == nil || got.DiskLost.Action != want || !strings.Contains(got.Cause, "initial-advertise-peer-urls") {
			t.Errorf("got the forecast %+v, want %s because of initial-advertise-peer-urls", got, want)
		}
	}
	answers.Store(false)
	wantForecast(forecast.Unknown)
	answers.Store(true)
	delete(nodes[0].hosts, aliasHost)
	wantForecast(forecast.Stop)
}

// TestAliasLookupNeverAnswers checks how the wait for that lookup ends.
func TestAliasLookupNeverAnswers(t *testing.T) {
	t.Parallel()
	const end = 5*recheckInterval + recheckInterval/2
	for _, tt := range []struct {
		name    string
		timeout time.Duration
		want    exit.Status
	}{
		{"timeout", end, exit.Incomplete},
		{"signal", 0, exit.Interrupted},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := newLab(t, 3).node(t, "m1")
			cfg := n.config(t, n.advertiseAlias(new(atomic.Bool)), withTimeout(tt.timeout))
			cfg.OnWait = func(progress.Wait) {}
			synctest.Test(t, func(t *testing.T) {
				ctx, stop := context.WithCancelCause(t.Context())
				defer stop(nil)
				if tt.timeout == 0 {
					time.AfterFunc(end, func() { stop(exit.SignalError{Signal: os.Interrupt}) })
				}
				began := time.Now()
				_, err := Init(ctx, cfg, false)
				exittest.WantRefusal(t, err, tt.want, "", "lookup "+aliasHost)
				if took := time.Since(began); took != end {
					t.Errorf("the run has ended after %s, want %s", took, end)
				}
			})
		})
	}
}
