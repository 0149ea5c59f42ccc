//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

const unboundConfig = `server:
  interface: %[1]s
  access-control: 0.0.0.0/0 allow
  username: ""
  chroot: ""
  pidfile: ""
  directory: %[3]q
  use-syslog: no
  module-config: iterator
forward-zone:
  name: .
  forward-addr: %[2]s
remote-control:
  control-enable: yes
  control-interface: %[3]s/control
`

// startUnbound runs a caching resolver in front of the cluster's name server.
func startUnbound(c *cluster) *lab.Host {
	c.t.Helper()
	h := c.Node("cache")
	h.Write("unbound.conf", fmt.Sprintf(unboundConfig, h.Addr4(), c.dns.Addr4(), c.Home))
	h.MustRun("cp", c.Tool("unbound"), "unbound") // AppArmor lets the original read only its own directories.
	h.Start(c.Home+"/unbound", "-d", "-c", "unbound.conf").WaitLog("start of service", time.Minute)
	return h
}

// withHourTTL lets caches keep a reply for an hour, also if it is a denial.
func withHourTTL(reply *dns.Msg) *dns.Msg {
	for _, rr := range slices.Concat(reply.Answer, reply.Ns) {
		rr.Header().Ttl = 3600
		if soa, ok := rr.(*dns.SOA); ok {
			soa.Minttl = 3600
		}
	}
	return reply
}

// TestLateRecordsBehindACache boots and grows a cluster whose certificate has a spare name. Each flush
// removes only the name that the step has changed.
func TestLateRecordsBehindACache(t *testing.T) {
	t.Parallel()
	c := newSlowCluster(t)
	spare := c.Node("m4")
	all := append(slices.Clone(c.hosts), spare)
	c.shareCertificate(all)
	var zone atomic.Pointer[lab.Zone]
	zone.Store(c.Zone(nil))
	c.Script(c.dns, func(q lab.Query) *dns.Msg { return withHourTTL(zone.Load().Answer(q)) })
	cache := startUnbound(c.cluster)
	c.UseDNS(all, cache)
	flush := func(name string) { cache.MustRun(c.Tool("unbound-control"), "-c", "unbound.conf", "flush", name) }
	wantCacheHint := func(h *lab.Host, status int, command string) {
		t.Helper()
		args := []string{command, "--timeout=3s", "--config-file=etcd.yaml", "--log-format=console", "--log-level=error"}
		r := h.WantStatus(status, etcdinit, append(args, c.flags...)...)
		_, hints, _ := strings.Cut(r.Stderr, "\nhint: ")
		first, _, _ := strings.Cut(hints, "\n")
		assert.Contains(t, first, "flush the cache at "+cache.Addr4().String())
	}
	const records = "_etcd-server-ssl._tcp.example.org"

	for _, h := range c.hosts {
		c.exec(h).WaitLog("no SRV records", time.Minute)
	}
	zone.Store(c.zone)
	wantCacheHint(c.hosts[0], 30, "discover")
	flush(records)
	c.awaitVoters(c.hosts...)
	c.hosts[0].Put("key", "value")

	zone.Store(c.Zone(all))
	wantCacheHint(spare, 41, "discover")
	wantCacheHint(spare, 41, "init")
	c.flags = []string{"--size=4"}
	wantCacheHint(spare, 30, "discover")
	require.Contains(t, c.Lookup(cache, c.zone.FQDN(spare), dns.TypeA), spare.Addr4().String(), "the boot has asked for the spare name")
	c.exec(spare, "--if-running=join").WaitLog("found 3 SRV records", time.Minute)
	flush(records)
	c.awaitVoters(spare)
	assert.Equal(t, "value", spare.Get("key"))
}

// TestPodDelaysItsFirstQuery has a name server that never lists the pod to a poll, so the delay runs out.
func TestPodDelaysItsFirstQuery(t *testing.T) {
	t.Parallel()
	const service = "etcd.prod.svc.cluster.local"
	c := newCluster(t, shape{size: 1, family: "4"})
	c.withoutSRV()
	pod := c.hosts[0]
	zone := lab.NewZone(service, 30*time.Second).SRV("_etcd-server", 2380, pod).Addrs(pod)
	pod.MustRun("sh", "-c", `echo "$0" >/etc/hosts`, fmt.Sprint(pod.Addr4(), " ", zone.FQDN(pod), " ", pod.Name))
	const firstPrivateType = 65280
	isPoll := func(q lab.Query) bool { return q.Name == service+"." || q.Type >= firstPrivateType }
	script := c.Script(c.dns, func(q lab.Query) *dns.Msg {
		if isPoll(q) {
			return new(dns.Msg).SetRcode(q.Msg, dns.RcodeNameError)
		}
		return zone.Answer(q)
	})

	c.init("--discovery=srv://"+service, "--dry-run")
	assert.False(t, slices.ContainsFunc(script.Asked(), isPoll), "a dry run is delayed")

	script.Forget()
	c.init("--discovery=srv://" + service)
	asked := script.Asked()
	polls := slices.IndexFunc(asked, func(q lab.Query) bool { return !isPoll(q) })
	require.Positive(t, polls)
	assert.False(t, slices.ContainsFunc(asked[polls:], isPoll), "the delay is repeated")
	c.start(lab.Newest)[0].Stop()

	script.Forget()
	c.init("--discovery=srv://" + service)
	assert.False(t, slices.ContainsFunc(script.Asked(), isPoll), "a restart is delayed")
}
