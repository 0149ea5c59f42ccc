//go:build e2e

package lab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/etcdinit/etcdinit/internal/base/phrase"
)

// CoreDNS serves the zone on a host; the lines of extra are plugins for its Corefile ("cache
// 30"). UpdateCoreDNS changes the zone.
func (l *Lab) CoreDNS(h *Host, zone *Zone, extra ...string) *Proc {
	l.t.Helper()
	h.Write("zone", zone.file(1))
	h.Write("Corefile", fmt.Sprintf(".:53 {\n\tbind %s\n\terrors\n\tlog\n\t%s\n\tfile %s/zone %s {\n\t\treload 200ms\n\t}\n}\n",
		phrase.List(h.Addrs(), " ", netip.Addr.String), strings.Join(extra, "\n\t"), l.Home, zone.Origin))
	return l.startDNS(h, zone, l.Tool("coredns"), "-conf", "Corefile")
}

// UpdateCoreDNS changes the zone of the CoreDNS on the host, and returns when it is served;
// caches keep their old answers.
func (l *Lab) UpdateCoreDNS(h *Host, zone *Zone) {
	l.t.Helper()
	h.mu.Lock()
	h.updates++
	serial := 1 + h.updates
	h.mu.Unlock()
	h.Write("zone", zone.file(serial))
	l.Eventually(fmt.Sprintf("%s serves the zone's serial %d", h.Name, serial), 20*time.Second, func() error {
		// A new name: no cache has its answer, which includes the SOA record.
		reply, err := l.ask(h, fmt.Sprintf("serial-%d-%d.%s.", serial, time.Now().UnixNano(), zone.Origin), dns.TypeA)
		if err != nil {
			return err
		}
		for _, rr := range reply.Ns {
			if soa, is := rr.(*dns.SOA); is && int(soa.Serial) >= serial {
				return nil
			}
		}
		return fmt.Errorf("it answers %v", reply.Ns)
	})
}

// ask puts one question to the DNS server on a host.
func (l *Lab) ask(h *Host, name string, kind uint16) (*dns.Msg, error) {
	ctx, cancel := context.WithTimeout(l.ctx, 2*time.Second)
	defer cancel()
	conn, err := h.Dial(ctx, "udp", netip.AddrPortFrom(h.Addrs()[0], 53).String())
	if err != nil {
		return nil, err
	}
	defer conn.Close() // a datagram socket
	reply, _, err := new(dns.Client).ExchangeWithConnContext(ctx, new(dns.Msg).SetQuestion(name, kind), &dns.Conn{Conn: conn})
	return reply, err
}

// Dnsmasq serves the zone on a host.
func (l *Lab) Dnsmasq(h *Host, zone *Zone) *Proc {
	l.t.Helper()
	args := []string{
		"--no-daemon", "--conf-file=/dev/null", "--no-hosts", "--no-resolv", "--user=root", "--pid-file=", "--log-queries",
		"--bind-interfaces", "--listen-address=" + phrase.List(h.Addrs(), ",", netip.Addr.String), "--local=/" + zone.Origin + "/",
		fmt.Sprintf("--local-ttl=%d", zone.TTL),
	}
	for _, r := range zone.srv {
		args = append(args, fmt.Sprintf("--srv-host=%s,%s,%d", r.service, r.target, r.port))
	}
	for _, r := range zone.addr {
		args = append(args, fmt.Sprintf("--host-record=%s,%s", r.name, r.addr))
	}
	return l.startDNS(h, zone, l.Tool("dnsmasq"), args...)
}

// Bind serves the zone on a host with BIND's named.
func (l *Lab) Bind(h *Host, zone *Zone) *Proc {
	l.t.Helper()
	h.Write("zone", zone.file(1))
	v4, v6 := "none;", "none;"
	for _, addr := range h.Addrs() {
		if addr.Is4() {
			v4 = addr.String() + ";"
		} else {
			v6 = addr.String() + ";"
		}
	}
	h.Write("named.conf", fmt.Sprintf(`options {
	directory %[1]q; pid-file none; session-keyfile %[2]q; managed-keys-directory %[1]q;
	listen-on { %[3]s }; listen-on-v6 { %[4]s }; recursion no; dnssec-validation no; minimal-responses no;
};
controls { };
zone %[5]q { type primary; file "zone"; };
`, l.Home, l.Home+"/session.key", v4, v6, zone.Origin))
	// A copy: where AppArmor is on, it lets /usr/sbin/named read only its own directories.
	program, err := os.ReadFile(l.Tool("named"))
	l.must(err)
	h.Write("named", string(program))
	l.must(os.Chmod(h.Path("named"), 0o755))
	return l.startDNS(h, zone, l.Home+"/named", "-g", "-n", "1", "-c", l.Home+"/named.conf")
}

// startDNS starts a DNS server and waits until it answers for the zone.
func (l *Lab) startDNS(h *Host, zone *Zone, program string, args ...string) *Proc {
	l.t.Helper()
	p := h.Start(program, args...)
	l.Eventually("a DNS answer from "+h.Name, 20*time.Second, func() error {
		if !p.Running() {
			l.t.Fatalf("%s: %s ended\n%s", h.Name, p.line, lastLines(p.Log(), 20))
		}
		reply, err := l.ask(h, zone.Origin+".", dns.TypeSOA)
		if err == nil && reply.Rcode == dns.RcodeServerFailure {
			err = errors.New("SERVFAIL")
		}
		return err
	})
	return p
}

// Query is one question that a scripted server was asked.
type Query struct {
	Msg  *dns.Msg
	Name string // as asked, with a trailing dot
	Type uint16
	TCP  bool
	From *Host // nil if it did not come from a host of the lab
	At   time.Time
}

// Script is a DNS server whose answers come from a Go function. Unlike internal/testkit/nameserver, it listens inside a
// network namespace, and can return a different answer to each host.
type Script struct {
	lab *Lab

	mu     sync.Mutex
	answer func(Query) *dns.Msg
	asked  []Query
}

// Script serves DNS on a host with the answers of a function; nil means no answer. Zone.Answer
// is the answer of an ordinary server.
func (l *Lab) Script(h *Host, answer func(q Query) *dns.Msg) *Script {
	l.t.Helper()
	s := &Script{lab: l, answer: answer}
	for _, addr := range h.Addrs() {
		at := netip.AddrPortFrom(addr, 53).String()
		s.serve(&dns.Server{PacketConn: h.ListenPacket(at)})
		s.serve(&dns.Server{Listener: h.Listen(at)})
	}
	return s
}

// Answer changes the answers from now on.
func (s *Script) Answer(answer func(q Query) *dns.Msg) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answer = answer
}

// Asked are all questions so far.
func (s *Script) Asked() []Query {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.asked)
}

// Forget clears the list of questions.
func (s *Script) Forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked = nil
}

func (s *Script) serve(server *dns.Server) {
	server.Handler = dns.HandlerFunc(s.handle)
	go func() {
		_ = server.ActivateAndServe() // ends with the test, when its socket is closed
	}()
}

func (s *Script) handle(w dns.ResponseWriter, msg *dns.Msg) {
	if len(msg.Question) != 1 {
		return
	}
	q := Query{Msg: msg, Name: msg.Question[0].Name, Type: msg.Question[0].Qtype, At: time.Now()}
	q.TCP = w.RemoteAddr().Network() == "tcp"
	if from, err := netip.ParseAddrPort(w.RemoteAddr().String()); err == nil {
		q.From = s.lab.hostOf(from.Addr().Unmap())
	}
	s.mu.Lock()
	s.asked = append(s.asked, q)
	answer := s.answer
	s.mu.Unlock()
	if reply := answer(q); reply != nil {
		_ = w.WriteMsg(reply) // the client may be gone
	}
}

func (l *Lab) hostOf(addr netip.Addr) *Host {
	for _, h := range l.allHosts() {
		if slices.Contains(h.Addrs(), addr) {
			return h
		}
	}
	return nil
}

// Lookup is the current answer of the server on a host, as text, one record of the answer
// section per line.
func (l *Lab) Lookup(server *Host, name string, kind uint16) string {
	l.t.Helper()
	reply, err := l.ask(server, dns.Fqdn(name), kind)
	l.must(err)
	lines := make([]string, 0, len(reply.Answer))
	for _, rr := range reply.Answer {
		lines = append(lines, rr.String())
	}
	return strings.Join(lines, "\n")
}
