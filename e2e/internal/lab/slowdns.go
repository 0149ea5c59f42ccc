//go:build e2e

package lab

import (
	"net/netip"
	"os"
	"path/filepath"

	"github.com/miekg/dns"

	"github.com/etcdinit/etcdinit/internal/base/phrase"
)

// ResolvWithDefaults is Resolv with the timeouts of a real host: five seconds for each server, twice.
func (h *Host) ResolvWithDefaults(servers ...netip.Addr) {
	h.lab.t.Helper()
	conf := phrase.List(servers, "", func(server netip.Addr) string { return "nameserver " + server.String() + "\n" })
	h.lab.must(os.WriteFile(filepath.Join(h.etc, "resolv.conf"), []byte(conf), 0o644))
}

// DeadFirstNameServer gives the hosts a name server that never answers, and then the one on the host
// second. Each lookup of the system's resolver then takes five seconds. A running process reads its
// resolv.conf again within five seconds.
func (l *Lab) DeadFirstNameServer(hosts []*Host, second *Host) {
	l.t.Helper()
	dead := l.Host("dead-dns")
	l.Script(dead, func(Query) *dns.Msg { return nil })
	for _, h := range hosts {
		h.ResolvWithDefaults(dead.Addr4(), second.Addrs()[0])
	}
}

// DropAAAA serves the zone on a host as if a firewall dropped the queries for AAAA records, and makes
// that the name server of the hosts. Each lookup of a host then takes ten seconds.
func (l *Lab) DropAAAA(hosts []*Host, server *Host, zone *Zone) {
	l.t.Helper()
	l.Script(server, func(q Query) *dns.Msg {
		if q.Type == dns.TypeAAAA {
			return nil
		}
		return zone.Answer(q)
	})
	for _, h := range hosts {
		h.ResolvWithDefaults(server.Addrs()[0])
	}
}
