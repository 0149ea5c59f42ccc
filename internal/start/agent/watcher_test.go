package agent

import (
	"context"
	"net"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/seed"
)

// TestWatcherBesideAGrowingList is for the race detector. A node that cannot reach its own URL repeats its
// lookup every second. One lookup falls into the slow write of the seed, whose members then extend the list.
func TestWatcherBesideAGrowingList(t *testing.T) {
	t.Parallel()
	l := newLab(t, 3)
	members := l.members()
	for i := range members {
		members[i].PeerURLs = []string{"http://" + l.addr(l.ip(i+1))}
	}
	nodes := l.nodes(t)
	var list []*running
	for _, n := range nodes {
		n.flags = append(n.flags, etcdFlag("name", n.name))
		list = append(list, n.start(t, identifiedByAddr(n.currentIP), func(c *Config) {
			c.Log = zap.NewNop() // the lock of a log would hide a race
			c.Discovery.List = peerset.List(members)
			c.IfRunning = decision.Join
			c.dialOverride = func(ctx context.Context, network, addr string) (net.Conn, error) {
				if addr == l.addr(n.ip) {
					return nil, syscall.ECONNREFUSED
				}
				return new(net.Dialer).DialContext(ctx, network, addr)
			}
			c.dirOps = hostDisk()
			c.dirOps.apply = func(plan *seed.Plan, ctx context.Context, log *zap.Logger) error {
				time.Sleep(recheckInterval + peerset.MinRecheck)
				return plan.Apply(ctx, log)
			}
		}))
	}
	allOK(t, list)
	wantBootstrapped(t, nodes...)
}
