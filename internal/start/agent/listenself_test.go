package agent

import (
	"context"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/seed"
)

const (
	privateIP = "198.51.100.7"
	publicIP  = "192.0.2.11"
)

// behindTunnel gives a node --listen-self and a wildcard for clients. Its record has the address of a
// tunnel, which the host has only while up is true.
func behindTunnel(t *testing.T, n *node) (up *atomic.Bool, change func(*Config)) {
	t.Helper()
	up = new(atomic.Bool)
	n.dns(n.name, privateIP)
	n.dns("m2", "198.51.100.8")
	n.dns("m3", "198.51.100.9")
	n.flags = append(n.flags, etcdFlag("listen-client-urls", "http://0.0.0.0:2379"))
	envFile := filepath.Join(t.TempDir(), "env")
	return up, func(c *Config) {
		c.Handoff.ListenSelf = true
		c.Handoff.EnvFile = envFile
		c.Discovery.SelfIP = netip.Addr{}
		c.Discovery.LocalAddrs = func(string) ([]netip.Addr, error) {
			addrs := []netip.Addr{netip.MustParseAddr(publicIP)}
			if up.Load() {
				addrs = append(addrs, netip.MustParseAddr(privateIP))
			}
			return addrs, nil
		}
		c.dialOverride = unreachable
	}
}

func unreachable(context.Context, string, string) (net.Conn, error) { return nil, syscall.ENETUNREACH }

func TestListenSelfWaitsForItsAddress(t *testing.T) {
	t.Parallel()
	noDNS := func(n *node, _ *Config) {
		n.breakDNS("m1", &discovery.Error{Kind: discovery.Retry, Msg: "no answer"})
	}
	for name, vary := range map[string]func(*node, *Config){
		"by the hosts file": noDNS,
		"no check":          func(n *node, c *Config) { noDNS(n, c); c.RestartCheck = decision.CheckOff },
		"a local check":     func(n *node, c *Config) { noDNS(n, c); c.RestartCheck = decision.CheckLocal },
		"by name":           func(_ *node, c *Config) { c.Discovery.SelfName = "m1" },
		"no source": func(n *node, c *Config) {
			c.Discovery.List = peerset.List(n.members())
			c.Etcd.Name = "m1"
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := nodeWithUsedData(t)
			n.hosts = map[string]string{"m1.example.org": privateIP}
			up, tunnel := behindTunnel(t, n)
			change := func(c *Config) { tunnel(c); vary(n, c) }
			n.start(t, change, withTimeout(time.Millisecond)).refused(exit.Disagree, "listen-address-absent", privateIP, "NAT")
			if res := n.startAs(t, true, change).ok(); res.Action != WouldWait {
				t.Errorf("a dry run: %s", res.Message)
			}
			r := n.start(t, change)
			r.sees("this member's address", "behind NAT, remove --listen-self")
			up.Store(true)
			if got := r.ok().Handoff.ListenClientURLs; !slices.Equal(got, []string{"http://" + privateIP + ":2379"}) {
				t.Errorf("etcd listens at %v", got)
			}
		})
	}
}

// Discovery lacks a member, and the system's resolver does not know this member's name.
func TestListenSelfUsesAnIncompleteAnswer(t *testing.T) {
	t.Parallel()
	n := nodeWithUsedData(t)
	up, tunnel := behindTunnel(t, n)
	up.Store(true)
	n.forget("m3")
	res := n.start(t, tunnel, withTimeout(time.Millisecond), func(c *Config) { c.Discovery.Size = 3 }).ok()
	assert.Equal(t, []string{"http://" + privateIP + ":2379"}, res.Handoff.ListenClientURLs)
}

// DNS returns during the wait, and shows that this host is another member's.
func TestListenSelfChecksAgain(t *testing.T) {
	t.Parallel()
	n := nodeWithUsedData(t)
	_, tunnel := behindTunnel(t, n)
	n.breakDNS("m1", &discovery.Error{Kind: discovery.Retry, Msg: "no answer"})
	r := n.start(t, tunnel, identifiedByAddr(n.currentIP))
	r.sees("does not resolve")
	n.dns("m1", n.lab.ip(9))
	n.dns("m2", n.ip)
	n.dns("m3", n.lab.ip(3))
	n.breakDNS("m1", nil)
	r.sees("DNS to name this member")
}

// A new member behind NAT writes nothing. Without a wildcard, the flag needs no address.
func TestListenSelfBehindNAT(t *testing.T) {
	t.Parallel()
	n := newLab(t, 3).node(t, "m1")
	_, tunnel := behindTunnel(t, n)
	nat := func(c *Config) { c.Discovery.SelfIP = netip.MustParseAddr(privateIP) }
	n.flags = append(n.flags, etcdFlag("listen-peer-urls", strings.Replace(n.peerURL("m1"), "m1.example.org", "0.0.0.0", 1)))
	r := n.start(t, tunnel, nat)
	for range 2 {
		r.forgetWaits()
		r.sees("this member's address")
	}
	if s := n.state(t); s.Kind != seed.Empty || s.DiskID != "" {
		t.Errorf("the directory is %s", s.Kind)
	}

	n = nodeWithUsedData(t)
	_, tunnel = behindTunnel(t, n)
	n.flags = nil
	n.breakDNS("m1", &discovery.Error{Kind: discovery.Retry, Msg: "no answer"})
	if got := n.start(t, tunnel).ok().Handoff.ListenClientURLs; !slices.Equal(got, []string{"http://" + n.ip + ":2379"}) {
		t.Errorf("the handoff has %v", got)
	}
}
