package agent

import (
	"context"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/testkit/exittest"
	"github.com/etcdinit/etcdinit/internal/testkit/lengthy"
)

// day is the TTL of a zone that nobody expects to change.
const day = 24 * time.Hour

// wantPrompt checks that a waiting agent looks again soon, whatever the TTL is.
func wantPrompt(t *testing.T, w progress.Wait, limit time.Duration) {
	t.Helper()
	if w.Next <= 0 || w.Next > limit {
		t.Errorf("it looks again after %v, want at most %v", w.Next, limit)
	}
}

// TestLateAddress: the addresses that identify this node may come after the agent's start, and
// are seen within seconds, whatever the records' TTL is.
func TestLateAddress(t *testing.T) {
	lengthy.Skip(t)
	t.Parallel()
	t.Run("a local address", func(t *testing.T) {
		t.Parallel()
		for _, ttl := range []time.Duration{0, day} {
			l := newLab(t, 1)
			l.ttl = ttl
			n := l.node(t, "m1")
			var there atomic.Bool
			r := n.start(t, withTimeout(labTime), func(c *Config) {
				ip := c.Discovery.SelfIP
				c.Discovery.SelfIP = netip.Addr{}
				c.Discovery.LocalAddrs = func(string) ([]netip.Addr, error) {
					if there.Load() {
						return []netip.Addr{ip}, nil
					}
					return nil, nil
				}
			})
			wantPrompt(t, r.sees("this node's own record", "none of the discovered peers"), time.Second)
			there.Store(true)
			r.ok()
		}
	})
	t.Run("an interface", func(t *testing.T) {
		t.Parallel()
		l := newLab(t, 1)
		n := l.node(t, "m1")
		var there atomic.Bool
		r := n.start(t, withTimeout(labTime), func(c *Config) {
			ip := c.Discovery.SelfIP
			c.Discovery.SelfIP, c.Discovery.Interface = netip.Addr{}, "late0"
			c.Discovery.LocalAddrs = func(iface string) ([]netip.Addr, error) {
				if !there.Load() {
					return discovery.LocalAddrs(iface)
				}
				return []netip.Addr{ip}, nil
			}
		})
		r.sees("this node's own record", `no interface "late0"`)
		there.Store(true)
		r.ok()
	})
	t.Run("an interface that never comes", func(t *testing.T) {
		t.Parallel()
		n := newLab(t, 1).node(t, "m1")
		n.startUntil(t, waitsFor("late0"), func(c *Config) {
			c.Discovery.SelfIP, c.Discovery.Interface = netip.Addr{}, "late0"
		}).refused(exit.Config, "", `no interface "late0"`)
	})
	t.Run("a record", func(t *testing.T) {
		t.Parallel()
		l := newLab(t, 1)
		l.ttl = day
		n := l.node(t, "m1")
		l.dns("m1", l.ip(9))
		r := n.start(t, withTimeout(labTime))
		wantPrompt(t, r.sees("this node's own record", "none of the discovered peers"), peerset.RecheckAfter(0))
		l.dns("m1", n.ip)
		r.ok()
	})
	t.Run("never", func(t *testing.T) {
		t.Parallel()
		l := newLab(t, 1)
		l.ttl = day
		n := l.node(t, "m1")
		l.dns("m1", l.ip(9))
		r := n.startUntil(t, waitsFor("own record"))
		r.sees("none of the discovered peers")
		r.refused(exit.NotSelf, "", "none of the discovered peers")
	})
	t.Run("a last look right before the deadline", func(t *testing.T) {
		t.Parallel()
		l := newLab(t, 1)
		l.ttl = day
		n := l.node(t, "m1")
		l.dns("m1", l.ip(9))
		synctest.Test(t, func(t *testing.T) {
			asked := make(chan time.Time, 100)
			provider := counted{labSource{l, "m1"}, asked}
			a := newAgent(n.config(t, withTimeout(4*time.Second)))
			ctx, cancel := sleep.WithTimeout(t.Context(), a.Timeout)
			defer cancel()
			deadline, _ := ctx.Deadline()
			if _, err := a.finder().AwaitSelf(ctx, provider); err == nil {
				t.Fatal("found")
			}
			close(asked)
			times := slices.Collect(func(yield func(time.Time) bool) {
				for at := range asked {
					if !yield(at) {
						return
					}
				}
			})
			if left := deadline.Sub(times[len(times)-1]); left > time.Second {
				t.Errorf("last asked %v before the deadline: %v", left, times)
			}
		})
	})
}

// TestSwapped: a host with another member's host name waits. It uses the records as they are
// if it was told which member it is, or if it has data.
func TestSwapped(t *testing.T) {
	lengthy.Skip(t)
	t.Parallel()
	called := func(name string) func(*Config) {
		return func(c *Config) {
			ip := c.Discovery.SelfIP
			c.Discovery.SelfIP = netip.Addr{}
			c.Discovery.LocalAddrs = func(string) ([]netip.Addr, error) { return []netip.Addr{ip}, nil }
			c.Discovery.Hostname = func() (string, error) { return name, nil }
		}
	}
	alone := func(c *Config) { c.Quorum = QuorumNone }
	swapped := func(t *testing.T) *node {
		t.Helper()
		l := newLab(t, 2)
		l.ttl = day
		n := l.node(t, "m2")
		l.dns("m1", n.ip)
		l.dns("m2", l.ip(1))
		return n
	}
	t.Run("it waits", func(t *testing.T) {
		t.Parallel()
		n := swapped(t)
		r := n.start(t, alone, called("m2"), withTimeout(labTime))
		r.sees("this node's own record", `name is "m2"`, "by its addresses it is m1", "--self-name")
		n.dns("m1", n.lab.ip(1))
		n.dns("m2", n.ip)
		if res := r.ok(); res.Name != "m2" {
			t.Errorf("it is %s", res.Name)
		}
	})
	t.Run("at the deadline", func(t *testing.T) {
		t.Parallel()
		n := swapped(t)
		n.startUntil(t, waitsFor("own record"), alone, called("m2")).refused(exit.NotSelf, "", "m2=", "m1=", "--self-ip")
		if got := tree(t, n.data); got != "" {
			t.Error("something was written", got)
		}
	})
	t.Run("it is told by name", func(t *testing.T) {
		t.Parallel()
		if res := swapped(t).start(t, alone, called("m2"), func(c *Config) { c.Discovery.SelfName = "m1" },
			withTimeout(labTime)).ok(); res.Name != "m1" {
			t.Errorf("it is %s", res.Name)
		}
	})
	t.Run("it is told by address", func(t *testing.T) {
		t.Parallel()
		n := swapped(t)
		res := n.start(t, alone, called("m2"), func(c *Config) { c.Discovery.SelfIP = netip.MustParseAddr(n.ip) }, withTimeout(labTime)).ok()
		if res.Name != "m1" {
			t.Errorf("it is %s", res.Name)
		}
	})
	t.Run("it has data", func(t *testing.T) {
		t.Parallel()
		n := nodeWithReleasedSeed(t)
		if res := n.start(t, called("m2"), withTimeout(labTime)).ok(); res.Name != "m1" || res.Action != Kept {
			t.Errorf("got %+v, want the data of m1 kept", res)
		}
	})
	t.Run("the records are swapped while it waits for others", func(t *testing.T) {
		t.Parallel()
		l := newLab(t, 2)
		n := l.node(t, "m1")
		r := n.start(t, called("m1"), withTimeout(labTime))
		r.sees("m2")
		l.dns("m1", l.ip(2))
		l.dns("m2", n.ip)
		time.Sleep(2 * recheckInterval)
		l.dns("m1", n.ip)
		l.dns("m2", l.ip(2))
		l.node(t, "m2").start(t).ok()
		if res := r.ok(); res.Name != "m1" {
			t.Errorf("it is %s", res.Name)
		}
	})
}

// TestDiscoverWaits: discover waits only if it was told how long.
func TestDiscoverWaits(t *testing.T) {
	lengthy.Skip(t)
	t.Parallel()
	l := newLab(t, 1)
	l.ttl = day
	n := l.node(t, "m1")
	l.dns("m1", l.ip(9))
	for _, wait := range []bool{false, true} {
		node, waited := n.config(t).Node, false
		node.OnWait = func(w progress.Wait) { waited = waited || w.For != "" }
		ctx := timingOut(t, &node, waitsFor("own record"))
		found, err := Discover(ctx, node, wait)
		if found == nil || len(found.Peers) != 1 || found.Self != -1 {
			t.Fatalf("got %+v, %v", found, err)
		}
		exittest.WantRefusal(t, err, exit.NotSelf, "", "none of the discovered peers")
		if waited != wait {
			t.Errorf("it waited: %t, want %t", waited, wait)
		}
	}
	time.AfterFunc(time.Second, func() { l.dns("m1", n.ip) })
	found, err := Discover(t.Context(), n.config(t, withTimeout(labTime)).Node, true)
	if err != nil || found.Self != 0 {
		t.Errorf("got %+v, %v", found, err)
	}
}

type counted struct {
	discovery.Provider
	asked chan time.Time
}

func (c counted) Discover(ctx context.Context) ([]discovery.Peer, error) {
	c.asked <- time.Now()
	return c.Provider.Discover(ctx)
}

// TestStaleRecordsOfData: restart and verify also ask again soon, and end at the deadline.
func TestStaleRecordsOfData(t *testing.T) {
	lengthy.Skip(t)
	t.Parallel()
	swapped := func(t *testing.T) *node {
		t.Helper()
		n := nodeWithReleasedSeed(t)
		n.ttl = day
		n.dns("m1", n.lab.ip(9))
		n.dns("m2", n.ip)
		return n
	}
	t.Run("a restart", func(t *testing.T) {
		t.Parallel()
		n := swapped(t)
		r := n.start(t, withTimeout(labTime))
		wantPrompt(t, r.sees("DNS to name this member"), peerset.RecheckAfter(0))
		n.dns("m1", n.ip)
		n.dns("m2", n.lab.ip(2))
		r.ok()
	})
	t.Run("a restart at the deadline", func(t *testing.T) {
		t.Parallel()
		swapped(t).startUntil(t, waitsFor("DNS to name")).refused(exit.Disagree, "foreign-data", "data of: m1", "this node: m2")
	})
	t.Run("verify at the deadline", func(t *testing.T) {
		t.Parallel()
		n := swapped(t)
		ctx, cancel := context.WithTimeout(t.Context(), labTime)
		defer cancel()
		_, err := Check(ctx, n.config(t, withTimeout(2*time.Second)).Node, n.state(t))
		exittest.WantRefusal(t, err, exit.Foreign, "foreign-data", "data of: m1")
		if ctx.Err() != nil {
			t.Error("--timeout is not obeyed")
		}
	})
}
