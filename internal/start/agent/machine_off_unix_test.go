//go:build unix

package agent

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/testkit/ci"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
)

// offCluster has a member whose machine is off: packets to it get no answer, not even a refusal.
type offCluster struct {
	changingCluster
	off     etcdclient.Member
	removed atomic.Int32
}

// reallyAsk asks with the real client, which waits for the machine that is off.
func reallyAsk[T any](endpoints []string, ask func(*etcdclient.Client) (T, error)) (answer T, err error) {
	c, err := etcdclient.Open(endpoints, etcdclient.Access{})
	if err != nil {
		return answer, err
	}
	defer func() { _ = c.Close() }()
	return ask(c)
}

func (o *offCluster) StatusOf(ctx context.Context, m etcdclient.Member) (etcdclient.Status, error) {
	if m.ID != o.off.ID {
		return o.Fake.StatusOf(ctx, m)
	}
	return reallyAsk(m.ClientURLs, func(c *etcdclient.Client) (etcdclient.Status, error) { return c.StatusOf(ctx, m) })
}

func (o *offCluster) Peers(ctx context.Context, endpoint string) (map[types.ID]etcdclient.Contact, error) {
	if !slices.Contains(o.off.ClientURLs, endpoint) {
		return o.Fake.Peers(ctx, endpoint)
	}
	return reallyAsk([]string{endpoint}, func(c *etcdclient.Client) (map[types.ID]etcdclient.Contact, error) { return c.Peers(ctx, endpoint) })
}

func (o *offCluster) Remove(ctx context.Context, id types.ID) error {
	o.removed.Add(1)
	return o.changingCluster.Remove(ctx, id)
}

func (o *offCluster) AddLearner(ctx context.Context, urls []string) (etcdclient.Member, etcdclient.List, error) {
	if slices.ContainsFunc(o.Listed.Members, func(m etcdclient.Member) bool { return m.IsLearner }) {
		return etcdclient.Member{}, etcdclient.List{}, &etcdclient.Error{
			Reason: etcdclient.LearnerLimit, What: "add", Err: context.DeadlineExceeded,
		}
	}
	return o.changingCluster.AddLearner(ctx, urls)
}

// TestMachineOff: the machine of a member is off, so each question to it takes its whole time. That must not
// make the answers of the others too old to act on.
func TestMachineOff(t *testing.T) {
	ci.OnlyIn(t, ci.Slow)
	t.Parallel()
	for _, tt := range []struct {
		name    string
		size    int // this node is the last one
		learner bool
		urls    int // on how many old addresses m3 was
		invited bool
	}{
		{"a learner that keeps this node out", 4, true, 1, false},
		{"the member whose disk is lost here, at two old addresses", 3, false, 2, false},
		{"a voter, while a learner was added for this node", 4, false, 1, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, tt.size)
			nodes := l.nodes(t)
			me, old := nodes[tt.size-1], netip.MustParseAddr(l.ip(99))
			f := fakeClusterOf(t, nodes[:3], false)
			f.Agreeing = 2
			m := &f.Listed.Members[2]
			m.IsLearner, m.ClientURLs = tt.learner, nil
			for range tt.urls {
				m.ClientURLs = append(m.ClientURLs, "http://"+old.String()+":"+strconv.Itoa(clustertest.Blackhole(t, old, 0)))
			}
			if me != nodes[2] {
				clustertest.Blackhole(t, netip.MustParseAddr(nodes[2].ip), int(l.port))
			}
			o := &offCluster{Fake: f, off: *m}
			if tt.invited {
				f.Listed.Members = append(f.Listed.Members, etcdclient.Member{ID: 77, PeerURLs: []string{me.peerURL(me.name)}, IsLearner: true})
			}
			r := me.start(t, joinsAs(o, decision.Replace), withTimeout(time.Minute),
				func(c *Config) { c.EtcdVersion, c.ReplaceAfter = "3.7.3", time.Second })
			for start := time.Now(); o.removed.Load() == 0; time.Sleep(200 * time.Millisecond) {
				if time.Since(start) > 40*time.Second {
					t.Fatalf("nothing was removed; it waits for %+v", r.last())
				}
				for _, from := range []string{"1", "2"} { // before it listens, nobody reaches it
					_ = sendRaftRequest(t.Context(), "http://"+l.addr(me.ip), from, clustertest.LearnerID, "http://a:2380")
				}
			}
		})
	}
}
