// Package nameserver implements the DNS server for the tests and the demo. It serves one zone over UDP
// and TCP on a loopback port, and can imitate the quirks and faults of real servers.
package nameserver

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/miekg/dns"
)

// Faults are the ways in which the server can misbehave.
type Faults struct {
	Rcode        int              // the response code of every answer, if not 0
	Silent       bool             // no answers
	NoTCP        bool             // nothing listens on TCP
	NoEDNS       bool             // FORMERR for a question with EDNS0
	DropEDNS     bool             // no answer to a question with EDNS0
	OPTInAnswer  bool             // the question's OPT record comes before the answers
	IgnoreEDNS   bool             // answers of at most 512 bytes, whatever is asked
	NoAdditional bool             // no addresses with SRV records
	NoSOA        bool             // negative answers without SOA
	Lame         bool             // refer to the root
	MixCase      bool             // owner names and targets in upper case
	OnlyA        bool             // additional section without AAAA
	Rewrite      func(m *dns.Msg) // last change to an answer
	Truncate     bool             // answers over UDP carry TC and nothing else
	// Before is called with every question before it is answered, and may change zone and
	// faults.
	Before func(q *dns.Msg, network string)
	Raw    func([]byte) []byte // last change to an answer on the wire
}

// Server is a DNS server.
type Server struct {
	addr    netip.AddrPort
	servers []*dns.Server
	ended   chan error // one for each of the servers
	// closedPort keeps other programs from listening on the TCP port. It is nil without Faults.NoTCP.
	closedPort io.Closer

	mu      sync.Mutex
	rrs     []dns.RR
	faults  Faults
	queries []string
}

// Start serves the zone file zone on a free port of 127.0.0.1 until Close.
func Start(zone string, faults Faults) (*Server, error) {
	s := &Server{faults: faults, ended: make(chan error, 2)}
	if err := s.SetZone(zone); err != nil {
		return nil, err
	}
	if err := s.listen(faults.NoTCP); err != nil {
		return nil, err
	}
	for _, d := range s.servers {
		up := make(chan struct{})
		d.Handler = s
		d.NotifyStartedFunc = func() { close(up) }
		go func() { s.ended <- d.ActivateAndServe() }()
		<-up
	}
	return s, nil
}

// listen takes a port that is free on UDP and TCP.
func (s *Server) listen(noTCP bool) error {
	for try := 0; ; try++ {
		// TCP first: other programs' connections use TCP ports, not UDP ports.
		tcp, err := takeTCPPort(noTCP)
		if err != nil {
			return fmt.Errorf("no loopback TCP port for the DNS server: %w", err)
		}
		pc, err := net.ListenPacket("udp4", tcp.Addr().String())
		if err == nil {
			s.servers = []*dns.Server{{PacketConn: pc}}
			if l, listens := tcp.(net.Listener); listens {
				s.servers = append(s.servers, &dns.Server{Listener: l})
			} else {
				s.closedPort = tcp
			}
			s.addr, err = netip.ParseAddrPort(pc.LocalAddr().String())
			return err
		}
		err = errors.Join(err, tcp.Close())
		if try == 20 {
			return fmt.Errorf("no loopback port for the DNS server that is free on UDP and TCP: %w", err)
		}
	}
}

// Close ends the server.
func (s *Server) Close() error {
	var err error
	for _, d := range s.servers {
		err = errors.Join(err, d.Shutdown(), <-s.ended)
	}
	if s.closedPort != nil {
		err = errors.Join(err, s.closedPort.Close())
	}
	return err
}

// Addr is where the server listens.
func (s *Server) Addr() netip.AddrPort { return s.addr }

// SetZone replaces the records by those of a zone file.
func (s *Server) SetZone(zone string) error {
	var rrs []dns.RR
	p := dns.NewZoneParser(strings.NewReader(zone), ".", "zone")
	p.SetDefaultTTL(60)
	for rr, ok := p.Next(); ok; rr, ok = p.Next() {
		rrs = append(rrs, rr)
	}
	if err := p.Err(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rrs = rrs
	return nil
}

// SetFaults replaces the faults; NoTCP stays as it was at Start.
func (s *Server) SetFaults(f Faults) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults = f
}

// Queries lists the questions asked so far: "SRV _etcd-server._tcp.example.org. udp".
func (s *Server) Queries() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.queries)
}

// ServeDNS answers like a server of the zone.
func (s *Server) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	network := w.LocalAddr().Network()
	s.mu.Lock()
	s.queries = append(s.queries, fmt.Sprintf("%s %s %s", dns.TypeToString[q.Question[0].Qtype], q.Question[0].Name, network))
	before := s.faults.Before
	s.mu.Unlock()
	if before != nil {
		before(q, network)
	}
	s.mu.Lock()
	faults, rrs := s.faults, s.rrs
	s.mu.Unlock()
	if faults.Silent || (faults.DropEDNS && q.IsEdns0() != nil) {
		return
	}
	m := Answer(rrs, q, faults)
	size := dns.MinMsgSize
	if opt := q.IsEdns0(); opt != nil && !faults.IgnoreEDNS {
		size = int(opt.UDPSize())
		if !faults.NoEDNS {
			m.SetEdns0(opt.UDPSize(), false)
		}
	}
	if opt := q.IsEdns0(); opt != nil && faults.OPTInAnswer {
		m.Answer = append([]dns.RR{opt}, m.Answer...)
	}
	if faults.Rewrite != nil {
		faults.Rewrite(m)
	}
	m.Compress = true
	switch {
	case network != "udp":
	case faults.Truncate:
		m.Answer = nil
		m.Ns = nil
		m.Extra = nil
		m.Truncated = true
	default:
		m.Truncate(size)
	}
	raw, err := m.Pack()
	if err != nil {
		return
	}
	if faults.Raw != nil {
		raw = faults.Raw(raw)
	}
	_, _ = w.Write(raw) // if the client is gone, its test reports that
}

// Answer is the answer of a server that has the records rrs.
func Answer(rrs []dns.RR, q *dns.Msg, faults Faults) *dns.Msg {
	m := new(dns.Msg)
	m.SetReply(q)
	switch {
	case faults.Rcode != 0:
		return m.SetRcode(q, faults.Rcode)
	case faults.NoEDNS && q.IsEdns0() != nil:
		return m.SetRcode(q, dns.RcodeFormatError)
	case faults.Lame:
		m.Ns = append(m.Ns, &dns.NS{
			Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeNS, Class: dns.ClassINET, Ttl: 60},
			Ns:  "a.root-servers.example.",
		})
		return m
	}
	m.Authoritative = true
	name, qtype := q.Question[0].Name, q.Question[0].Qtype
	exists := false
	for range 10 {
		var next string
		found, ok := lookup(rrs, name)
		exists = ok
		for _, rr := range found {
			if c, ok := rr.(*dns.CNAME); ok && qtype != dns.TypeCNAME {
				m.Answer = append(m.Answer, rr)
				next = c.Target
			} else if rr.Header().Rrtype == qtype {
				m.Answer = append(m.Answer, rr)
			}
		}
		if next == "" {
			break
		}
		name = next
	}
	if !exists {
		m.Rcode = dns.RcodeNameError
	}
	answered := slices.ContainsFunc(m.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype == qtype })
	if !answered && !faults.NoSOA {
		for _, rr := range rrs {
			if rr.Header().Rrtype == dns.TypeSOA && dns.IsSubDomain(rr.Header().Name, name) {
				m.Ns = append(m.Ns, rr)
			}
		}
	}
	if !faults.NoAdditional {
		additional(m, rrs, faults.OnlyA)
	}
	if faults.MixCase {
		mixCase(m)
	}
	return m
}

func additional(m *dns.Msg, rrs []dns.RR, onlyA bool) {
	done := map[string]bool{}
	for _, rr := range m.Answer {
		srv, ok := rr.(*dns.SRV)
		if !ok || done[srv.Target] {
			continue
		}
		done[srv.Target] = true
		found, _ := lookup(rrs, srv.Target)
		for _, a := range found {
			t := a.Header().Rrtype
			isWantedAddress := t == dns.TypeA || (t == dns.TypeAAAA && !onlyA)
			if isWantedAddress || t == dns.TypeTXT { // Consul adds TXT records
				m.Extra = append(m.Extra, a)
			}
		}
	}
}

// lookup returns the records of a name, or those of a wildcard if it has none, and whether the
// name exists.
func lookup(rrs []dns.RR, name string) (found []dns.RR, exists bool) {
	for _, rr := range rrs {
		h := rr.Header()
		if strings.EqualFold(h.Name, name) {
			found = append(found, rr)
		}
		exists = exists || dns.IsSubDomain(name, h.Name)
	}
	if exists {
		return found, true
	}
	for off, end := dns.NextLabel(name, 0); !end; off, end = dns.NextLabel(name, off) {
		for _, rr := range rrs {
			if strings.EqualFold(rr.Header().Name, "*."+name[off:]) {
				c := dns.Copy(rr)
				c.Header().Name = name
				found = append(found, c)
			}
		}
		if len(found) > 0 {
			return found, true
		}
	}
	return nil, false
}

func mixCase(m *dns.Msg) {
	for i, rr := range m.Answer {
		c := dns.Copy(rr)
		c.Header().Name = strings.ToUpper(c.Header().Name)
		if srv, ok := c.(*dns.SRV); ok {
			srv.Target = strings.ToUpper(srv.Target)
		}
		m.Answer[i] = c
	}
}
