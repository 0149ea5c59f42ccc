//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/ci"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// startConsul runs a Consul server on the DNS host, and an agent with this service on each member.
// Each member's resolver forwards .consul to its own agent. All agents turn on the setting, which is
// SECTION.KEY.
func startConsul(c *cluster, service, setting string) {
	c.t.Helper()
	section, key, _ := strings.Cut(setting, ".")
	agent := func(h *lab.Host, flags ...string) {
		h.Write("consul.d/agent.json", fmt.Sprintf(`{"disable_update_check": true, %q: {%q: true}}`, section, key))
		common := []string{"agent", "-config-dir=consul.d", "-data-dir=consul", "-node=" + h.Name, "-bind=" + h.Addr4().String()}
		h.Start(c.Tool("consul"), append(common, flags...)...)
	}
	agent(c.dns, "-server", "-bootstrap")
	for _, h := range c.hosts {
		h.Write("consul.d/etcd.json", service)
		agent(h, "-retry-join="+c.dns.Addr4().String(), "-retry-interval=1s")
		h.Start(c.Tool("dnsmasq"), "--no-daemon", "--conf-file=/dev/null", "--no-hosts", "--no-resolv", "--user=root", "--pid-file=",
			"--server=/consul/127.0.0.1#8600")
		h.Resolv(h.Addr4())
	}
}

// forwardWithoutEDNS serves Consul's answers on the DNS host, like a systemd-resolved that has given up EDNS0.
func forwardWithoutEDNS(c *cluster) {
	c.Script(c.dns, func(q lab.Query) *dns.Msg {
		network := "udp"
		if q.TCP {
			network = "tcp"
		}
		conn, err := c.dns.Dial(c.t.Context(), network, "127.0.0.1:8600")
		if err != nil {
			return nil
		}
		defer conn.Close()
		q.Msg.Extra = nil
		reply, _, _ := new(dns.Client).ExchangeWithConnContext(c.t.Context(), q.Msg, &dns.Conn{Conn: conn}) // The client asks again.
		return reply
	})
}

// TestConsul boots a cluster from Consul as docs/dns.md describes it, and replaces a lost disk.
func TestConsul(t *testing.T) {
	ci.OnlyIn(t, ci.Consul)
	t.Parallel()
	page := pagetest.Read(t, "../docs/dns.md")
	source := strings.Trim(strings.TrimPrefix(span(t, page, "--discovery 'srv://service.consul"), "--discovery "), "'")
	c := newCluster(t, shape{size: 5, family: "4"})
	c.withoutSRV()
	startConsul(c, span(t, page, `{"service"`), span(t, page, "dns_config."))
	start := func(h *lab.Host, flags ...string) *lab.Proc {
		args := c.InitArgs(c.hosts, "3m", append(flags, "--discovery", source)...)
		if out := output(h.WantStatus(0, etcdinit, args...)); strings.Contains(out, "does not resolve") {
			t.Errorf("%s warns of names that it resolves:\n%s", h.Name, out)
		}
		return h.Etcd(lab.Newest, "--config-file", "run.yaml")
	}

	lost := c.hosts[2]
	var lostEtcd *lab.Proc
	c.Each(c.hosts, func(h *lab.Host) {
		if etcd := start(h); h == lost {
			lostEtcd = etcd
		}
	})
	c.Healthy(c.hosts...)
	c.hosts[0].Put("key", "value")
	before := list(t, c.hosts[0])

	forwardWithoutEDNS(c)
	lost.MustRun(etcdinit, "discover", "--config-file=etcd.yaml", "--size=5", "--timeout=20s", "--discovery", source,
		"--dns-server", c.dns.Addr4().String())

	lostEtcd.Kill()
	lost.Wipe("data", "run.yaml")
	awaitMemberChanges()
	start(lost, "--if-running=replace", "--replace-after=0s")
	lost.MustRun(etcdinit, "promote", "--wait", "--timeout", "1m", "--config-file", "run.yaml")
	c.Healthy(c.hosts...)
	if got := lost.Get("key"); got != "value" {
		t.Errorf("the new member reads %q, want %q", got, "value")
	}
	c.SameHash(c.hosts...)
	c.Eventually("five voters under their nodes' names", time.Minute, func() error {
		after := list(t, c.hosts[0])
		for _, m := range after {
			url := "http://" + m.Name + ".node.dc1.consul:2380"
			isNew := !slices.ContainsFunc(before, func(old listed) bool { return old.ID == m.ID })
			if len(after) != 5 || m.IsLearner || !slices.Equal(m.PeerURLs, []string{url}) || isNew != (m.Name == lost.Name) {
				return fmt.Errorf("the members are %+v, and were %+v; want a new ID only for %s", after, before, lost.Name)
			}
		}
		return nil
	})
}
