package resolve

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// TestResolvedHints: only a failure that systemd-resolved may have caused names it.
func TestResolvedHints(t *testing.T) {
	for _, tt := range []struct {
		name, server string
		rcode        int
		want         string // "" if there is no hint
	}{
		{"_etcd-server._tcp.corp.local", "127.0.0.53:53", dns.RcodeRefused, "Domains=~corp.local "},
		{"db1.dc.corp.local", "127.0.0.53:53", dns.RcodeServerFailure, "Domains=~corp.local "},
		{"_etcd-server._tcp.corp", "127.0.0.53:53", dns.RcodeRefused, "single-label"},
		{"_etcd-server._tcp.corp", "127.0.0.53:53", dns.RcodeServerFailure, "single-label"},
		{"_etcd-server._tcp.corp.internal", "127.0.0.53:53", dns.RcodeRefused, ""},
		{"_etcd-server._tcp.corp.local", "127.0.0.53:53", -1, ""},
		{"_etcd-server._tcp.kv.ns.svc.cluster.local", "192.0.2.53:53", dns.RcodeServerFailure, ""},
		{"_etcd-server._tcp.kv", "192.0.2.53:53", dns.RcodeServerFailure, ""},
	} {
		server := netip.MustParseAddrPort(tt.server)
		err := unanswered(false, tt.name, dns.TypeSRV, []netip.AddrPort{server}, map[netip.AddrPort]*failure{server: {rcode: tt.rcode}})
		got := strings.Join(AsError(err).Hints, "\n")
		if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s, rcode %d from %s: hints %q, want %q", tt.name, tt.rcode, server, got, tt.want)
		}
	}
}
