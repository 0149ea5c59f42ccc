package discovery_test

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	miekg "github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/discovery/dns"
	"github.com/etcdinit/etcdinit/discovery/internal/dnstest"
	"github.com/etcdinit/etcdinit/discovery/srv"
	"github.com/etcdinit/etcdinit/discovery/static"
)

const (
	flushHint  = "flush the cache at 127.0.0.1"
	cachedZone = `. SOA ns. admin. 1 3600 600 86400 900
example.org. SOA ns.example.org. admin.example.org. 1 3600 600 86400 900
a.example.org. A 192.0.2.1
b.example.org. A 192.0.2.2
c.example.org. A 192.0.2.3
stale.example.org. A 192.0.2.1
two.example.org. A 192.0.2.1
two.example.org. A 192.0.2.2
three.example.org. A 192.0.2.1
three.example.org. A 192.0.2.2
three.example.org. A 192.0.2.3
`
)

func srvRecords(label string, port int, hosts ...string) string {
	var zone strings.Builder
	for _, host := range hosts {
		fmt.Fprintf(&zone, "_%s._tcp.example.org. SRV 0 0 %d %s.example.org.\n", label, port, host)
	}
	return zone.String()
}

// answerWith makes a server answer with this TTL. A denial comes from the name's top-level domain, or from
// the root if that is neither org nor arpa.
func answerWith(authoritative bool, ttl uint32) dnstest.Faults {
	return dnstest.Faults{Rewrite: func(m *miekg.Msg) {
		m.Authoritative = authoritative
		m.RecursionAvailable = !authoritative
		for i := range m.Answer {
			m.Answer[i] = miekg.Copy(m.Answer[i])
			m.Answer[i].Header().Ttl = ttl
		}
		if len(m.Answer) > 0 {
			return
		}
		zones := []string{"org.", "arpa.", "."}
		i := slices.IndexFunc(zones, func(zone string) bool { return miekg.IsSubDomain(zone, m.Question[0].Name) })
		header := miekg.RR_Header{Name: zones[i], Rrtype: miekg.TypeSOA, Class: miekg.ClassINET, Ttl: ttl}
		m.Ns = []miekg.RR{&miekg.SOA{Hdr: header, Ns: "ns.", Mbox: "admin.", Minttl: 900}}
	}}
}

// hintsOf returns the hints of one attempt to find two members.
func hintsOf(t *testing.T, server *dnstest.Server, source string) []string {
	t.Helper()
	env := discovery.Env{
		Size: 2, PeerPorts: []uint16{2380}, DNSServers: []netip.AddrPort{server.Addr()}, ResolvConf: filepath.Join(t.TempDir(), "resolv.conf"),
	}
	require.NoError(t, os.WriteFile(env.ResolvConf, []byte("search example.org\n"), 0o600))
	provider, err := discovery.Registry{"srv": srv.New, "dns": dns.New, "static": static.New}.Open(source, env)
	require.NoError(t, err)
	_, err = provider.Discover(t.Context())
	if err == nil { // Only Await compares the peers with each other.
		_, err = discovery.Await(t.Context(), provider, discovery.AwaitOptions{Env: env, AsSeen: true})
	}
	var failure *discovery.Error
	require.ErrorAs(t, err, &failure)
	return failure.Hints
}

func TestCacheIsNamed(t *testing.T) {
	const domain = "srv://example.org"
	for _, tt := range []struct{ name, source, records string }{
		{"no records", domain, ""},
		{"no records for a short name", "srv://etcd", ""},
		{"too few records", domain, srvRecords("etcd-server", 2380, "a")},
		{"too many records", domain, srvRecords("etcd-server", 2380, "a", "b", "c")},
		{"a target without an address", domain, srvRecords("etcd-server", 2380, "a", "late")},
		{"a target with another's address", domain, srvRecords("etcd-server", 2380, "a", "stale")},
		{"a wrong port", domain, srvRecords("etcd-server", 2379, "a", "b")},
		{"a wrong scheme", domain, srvRecords("etcd-server-ssl", 2380, "a", "b")},
		{"too few addresses", "dns://a.example.org", ""},
		{"too many addresses", "dns://three.example.org", ""},
		{"no reverse names", "dns://two.example.org?names=reverse", ""},
		{"a listed host without an address", "static:?peer=http://a.example.org:2380&peer=http://late.example.org:2380", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			server := dnstest.New(t, cachedZone+tt.records, answerWith(false, 31))
			hints := hintsOf(t, server, tt.source)
			require.NotEmpty(t, hints)
			assert.Contains(t, hints[0], flushHint)
			assert.LessOrEqual(t, len(hints), 3)

			server.SetFaults(answerWith(false, 30))
			assert.NotContains(t, fmt.Sprint(hintsOf(t, server, tt.source)), flushHint, "the answer expires soon")

			server.SetFaults(answerWith(true, 900))
			assert.NotContains(t, fmt.Sprint(hintsOf(t, server, tt.source)), flushHint, "the answer is authoritative")
		})
	}
}

func TestCacheIsNotBlamedForAnUnknownTopLevelDomain(t *testing.T) {
	server := dnstest.New(t, cachedZone, answerWith(false, 900))
	assert.NotContains(t, fmt.Sprint(hintsOf(t, server, "srv://service.consul")), flushHint)
}

// expiringCache has too many records. Only its first answer lives long enough for the hint.
type expiringCache struct{ asked bool }

func (c *expiringCache) Discover(context.Context) ([]discovery.Peer, error) {
	err := &discovery.Error{Kind: discovery.Unusable, Msg: "too many records", Stale: time.Minute}
	if !c.asked {
		err.Hints = []string{flushHint}
	}
	c.asked = true
	return nil, err
}

func TestCacheStaysNamedWhileItsTTLRunsOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, err := discovery.Await(t.Context(), &expiringCache{}, discovery.AwaitOptions{Size: 2})
		assert.ErrorContains(t, err, flushHint)
	})
}
