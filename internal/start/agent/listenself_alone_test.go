package agent

import (
	"context"
	"net"
	"net/netip"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/diagnosis"
	"github.com/etcdinit/etcdinit/internal/start/restore"
)

// lateAddress gives a node --listen-self, a wildcard for peers, and an address that comes late.
type lateAddress struct {
	listed, bindable atomic.Bool
	network          memoryNetwork
}

// use fails the test at any listener but the one at the member's address. That address is not on
// loopback, which is never late, so the node uses a network in memory.
func (l *lateAddress) use(t *testing.T, n *node) func(*Config) {
	t.Helper()
	n.dns(n.name, privateIP)
	n.flags = append(n.flags, etcdFlag("listen-peer-urls", "http://"+n.addr("0.0.0.0")))
	envFile := filepath.Join(t.TempDir(), "env")
	return func(c *Config) {
		c.Handoff.ListenSelf = true
		c.Handoff.EnvFile = envFile
		c.IfRunning = decision.Join
		c.Discovery.SizeGiven = true
		c.Discovery.SelfIP = netip.MustParseAddr(privateIP)
		c.Discovery.LocalAddrs = func(string) ([]netip.Addr, error) {
			if l.listed.Load() {
				return []netip.Addr{netip.MustParseAddr(privateIP)}, nil
			}
			return []netip.Addr{netip.MustParseAddr(publicIP)}, nil
		}
		c.dialOverride = l.network.dial
		c.bindOverride = func(_ context.Context, _, addr string) (net.Listener, error) {
			assert.Equal(t, n.addr(privateIP), addr)
			if !l.bindable.Load() {
				return nil, syscall.EADDRNOTAVAIL
			}
			return l.network.listen(addr), nil
		}
	}
}

func (l *lateAddress) arrive() {
	l.bindable.Store(true)
	l.listed.Store(true)
}

// The first node of a grown cluster lists only itself, and has lost its disk.
func TestSingleMemberListensOnceItHasItsAddress(t *testing.T) {
	t.Parallel()
	for name, listed := range map[string]bool{"absent": false, "tentative": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				n := newCalledNode(t)
				n.answers(t)
				n.address.listed.Store(listed)
				r := n.start(t)
				r.sees("this member's address")
				wantUnseeded(t, n.node)
				n.address.arrive()
				r.refused(exit.Unsafe, "cluster-runs", "running on members that discovery lacks")
				wantUnseeded(t, n.node)
			})
		})
	}
}

// listeningSource listens for a running cluster, like a restore in place on an empty disk.
type listeningSource struct{ restore.SnapshotSource }

func (listeningSource) Recovery() *diagnosis.Recovery { return &diagnosis.Recovery{InPlace: true} }

func (listeningSource) Choose(ctx context.Context, peers restore.Peers) (restore.Choice, error) {
	peers.Listen(ctx)
	return restore.Choice{}, &exit.Error{Status: exit.Unsafe, Reason: exit.ReasonNothingLeft, Msg: "no data"}
}

func TestNoListenerBeforeTheAddress(t *testing.T) {
	t.Parallel()
	dir := locationWithRevisions(t, 5)
	inPlace := func(c *Config) { c.Restore.Source = listeningSource{c.Restore.Source} }
	for name, changes := range map[string][]func(*Config){
		"a bootstrap":        nil,
		"a restore":          {restoreFrom(t, dir)},
		"the boot wait":      {restoreFrom(t, dir), justBooted().use},
		"a restore in place": {restoreFrom(t, dir), inPlace},
		"a manual restore":   {func(c *Config) { c.ManualRestore = true }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newLab(t, 1).node(t, "m1")
			r := n.start(t, append(changes, new(lateAddress).use(t, n))...)
			r.sees("this member's address")
			wantUnseeded(t, n)
		})
	}
}

func TestRefusalComesBeforeTheAddress(t *testing.T) {
	t.Parallel()
	n := newLab(t, 1).node(t, "m1")
	n.start(t, new(lateAddress).use(t, n), toleratedMistake).refused(exit.Config, "configuration", "a mistake")
}
