package resolve

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/etcdinit/etcdinit/discovery/internal/dnstest"
	"github.com/etcdinit/etcdinit/internal/testkit/poll"
)

// TestEDNSMistaken: a server, or a device on the way, that does not support EDNS0 is asked
// without it: soon, and from then on at once.
func TestEDNSMistaken(t *testing.T) {
	tests := []struct {
		name   string
		faults dnstest.Faults
		waits  bool
	}{
		{"FORMERR", dnstest.Faults{NoEDNS: true}, false},
		{"REFUSED", dnstest.Faults{Rewrite: onlyPlain(dns.RcodeRefused)}, false},
		{"SERVFAIL", dnstest.Faults{Rewrite: onlyPlain(dns.RcodeServerFailure)}, false},
		{"dropped", dnstest.Faults{DropEDNS: true}, true},
		{"dropped, no TCP", dnstest.Faults{DropEDNS: true, NoTCP: true}, true},
		{"OPT among the answers", dnstest.Faults{OPTInAnswer: true}, false},
		{"unreadable", dnstest.Faults{NoTCP: true, Raw: func(raw []byte) []byte {
			if len(raw) > 11 && raw[11] > 0 { // it has an OPT record
				return raw[:len(raw)-3]
			}
			return raw
		}}, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := dnstest.New(t, zone, tt.faults)
			p := pass(t, 2*time.Hour, s.Addr())
			if tt.faults.DropEDNS {
				p.ednsWait = 0 // The default must end the wait.
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			for i := range 3 {
				if i > 0 || !tt.waits {
					p.ednsWait = time.Hour // the answer must not depend on this timer
				}
				a, err := p.Ask(ctx, "b.example.com", dns.TypeA)
				if err != nil || a.Outcome != Found || len(a.Records) != 1 {
					t.Fatalf("got %v, %v", a, err)
				}
			}
		})
	}
}

// onlyPlain is a server that does not know EDNS0, and fails.
func onlyPlain(rcode int) func(m *dns.Msg) {
	return func(m *dns.Msg) {
		if m.IsEdns0() != nil {
			m.Answer, m.Extra, m.Rcode = nil, nil, rcode
		}
	}
}

// TestOneLostPacket: if TCP is closed, a large answer needs EDNS0. One lost packet does not mean
// that the server lacks it.
func TestOneLostPacket(t *testing.T) {
	t.Parallel()
	var large strings.Builder
	for i := range 40 {
		fmt.Fprintf(&large, "many.example.com. A 192.0.2.%d\n", i)
	}
	s := dnstest.New(t, zone+large.String(), dnstest.Faults{NoTCP: true})
	var lost atomic.Bool
	s.SetFaults(dnstest.Faults{Rewrite: func(m *dns.Msg) {
		if m.IsEdns0() != nil && !lost.Swap(true) {
			m.Id++ // the client ignores it
		}
	}})
	p := pass(t, time.Minute, s.Addr())
	p.ednsWait = time.Millisecond
	if a, err := p.Ask(t.Context(), "many.example.com", dns.TypeA); err == nil {
		t.Fatalf("nothing was lost: %v", a)
	}
	poll.Until(t, "no query with EDNS0 has arrived", lost.Load)
	p.ednsWait = time.Minute
	if a, err := p.Ask(t.Context(), "many.example.com", dns.TypeA); err != nil || len(a.Records) != 40 {
		t.Errorf("got %d records, %v, want 40", len(a.Records), err)
	}
}

// TestMisplacedOPT: if the sections are shifted without EDNS0, too, no record counts.
func TestMisplacedOPT(t *testing.T) {
	s := dnstest.New(t, zone, dnstest.Faults{Rewrite: func(m *dns.Msg) {
		m.Answer = append([]dns.RR{&dns.OPT{Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeOPT}}}, m.Answer...)
	}})
	p := pass(t, time.Minute, s.Addr())
	if a, err := p.Ask(t.Context(), "b.example.com", dns.TypeA); err == nil || !strings.Contains(err.Error(), "OPT record") {
		t.Errorf("got %v, %v", a, err)
	}
}

// TestWithheld: a resolver that removes private addresses from its answers is reported, but
// not one that has none.
func TestWithheld(t *testing.T) {
	const z = "example.com. SOA ns.example.com. admin.example.com. 1 3600 600 86400 30\nb.example.com. TXT x\n"
	tests := []struct {
		name    string
		rewrite func(m *dns.Msg)
		want    bool
	}{
		{"the zone's own server", func(*dns.Msg) {}, false},
		{"the zone's own server, without SOA", func(m *dns.Msg) { m.Ns = nil }, false},
		{"a resolver", func(m *dns.Msg) { m.Authoritative, m.RecursionAvailable = false, true }, false},
		{"a resolver, no SOA", func(m *dns.Msg) { m.Authoritative, m.RecursionAvailable, m.Ns = false, true, nil }, true},
		{"it says so", func(m *dns.Msg) {
			if opt := m.IsEdns0(); opt != nil {
				opt.Option = append(opt.Option, &dns.EDNS0_EDE{InfoCode: dns.ExtendedErrorCodeBlocked})
			}
		}, true},
		{"a resolver, no SOA, and the other family fails", func(m *dns.Msg) {
			m.Authoritative, m.RecursionAvailable, m.Ns = false, true, nil
			if m.Question[0].Qtype == dns.TypeAAAA {
				m.Rcode = dns.RcodeRefused
			}
		}, true},
		{"no such name", func(m *dns.Msg) {
			m.Authoritative, m.RecursionAvailable, m.Ns, m.Rcode = false, true, nil, dns.RcodeNameError
		}, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := dnstest.New(t, z, dnstest.Faults{Rewrite: tt.rewrite})
			p := pass(t, time.Minute, s.Addr())
			_, err := p.host(t.Context(), "b.example.com")
			if err == nil {
				t.Fatal("found")
			}
			if got := strings.Contains(strings.Join(err.Hints, " "), "withholds private addresses"); got != tt.want {
				t.Errorf("logged %t: %v", got, err)
			}
		})
	}
}
