package resolve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
)

// udpSize is what we accept in one datagram: it needs no fragmentation on any path.
const udpSize = 1232

// ednsTimeout is how long a question with EDNS0 may stay without an answer before it is also
// asked without.
const ednsTimeout = 600 * time.Millisecond

// nameserver is a server with the time that it may take for an answer.
type nameserver struct {
	netip.AddrPort
	timeout time.Duration
}

// failure says why a server gave no usable answer.
type failure struct {
	text              string
	timedOut          bool // no answer in time: worth asking once more
	connectionRefused bool // nothing listens there
	rcode             int  // of an unusable answer, else -1

	malformed bool // an answer came that cannot be read
}

// exchange asks one server one question and returns the complete answer: with EDNS0, or
// without it if the server or a device on the way does not support it; over TCP if UDP is too
// small.
func (p *Pass) exchange(ctx context.Context, server nameserver, name string, qtype uint16) (*dns.Msg, *failure) {
	plain := new(dns.Msg)
	plain.SetQuestion(dns.Fqdn(name), qtype)
	var msg *dns.Msg
	var f *failure
	if _, noEDNS := p.noEDNS.Load(server.AddrPort); noEDNS {
		msg, f = p.ask(ctx, server, plain, nil)
	} else {
		q := plain.Copy()
		q.SetEdns0(udpSize, false)
		msg, f = p.ask(ctx, server, q, plain)
		if why := ednsProblem(msg, f); why != "" && (msg == nil || msg.Id == q.Id) {
			p.log.Debug("asking without EDNS0", zap.Stringer("server", server), zap.String("seen", why))
			msg, f = p.ask(ctx, server, plain, nil)
		}
	}
	switch {
	case f != nil:
		return nil, f
	case misplacedOPT(msg):
		return nil, &failure{rcode: -1, text: fmt.Sprintf("malformed answer from %s (an OPT record, of EDNS0, among the answers)", server)}
	case msg.Rcode != dns.RcodeSuccess && msg.Rcode != dns.RcodeNameError:
		return nil, &failure{rcode: msg.Rcode, text: fmt.Sprintf("%s from %s", rcode(msg.Rcode), server)}
	case referral(msg):
		return nil, &failure{rcode: -1, text: fmt.Sprintf("referral from %s, which neither serves the zone nor looks further", server)}
	case lame(msg):
		return nil, &failure{rcode: -1, text: fmt.Sprintf("empty answer from %s, which neither serves the zone nor recurses", server)}
	}
	return msg, nil
}

// ednsProblem says why a server seems not to support EDNS0; "" if it does.
func ednsProblem(msg *dns.Msg, f *failure) string {
	switch {
	case f != nil && f.malformed:
		return f.text
	case f != nil:
		return ""
	case misplacedOPT(msg):
		return "an OPT record among the answers"
	case msg.Rcode == dns.RcodeSuccess || msg.Rcode == dns.RcodeNameError:
	case msg.Rcode == dns.RcodeFormatError || msg.Rcode == dns.RcodeNotImplemented || msg.Rcode == dns.RcodeBadVers:
		return rcode(msg.Rcode)
	case msg.IsEdns0() == nil: // a server that supports EDNS0 has it in every answer, failures too
		return rcode(msg.Rcode) + " without EDNS0"
	}
	return ""
}

// misplacedOPT reports whether a server has copied the question's OPT record to a wrong place:
// then the sections are shifted, and no record counts.
func misplacedOPT(msg *dns.Msg) bool {
	return hasType(msg.Answer, dns.TypeOPT) || hasType(msg.Ns, dns.TypeOPT)
}

func hasType(section []dns.RR, rrtype uint16) bool {
	return slices.ContainsFunc(section, func(rr dns.RR) bool { return rr.Header().Rrtype == rrtype })
}

func rcode(code int) string {
	if s, ok := dns.RcodeToString[code]; ok {
		return s
	}
	return fmt.Sprintf("RCODE%d", code)
}

// referral is an answer that points to other servers: NOERROR, no record, name servers but no
// SOA.
func referral(msg *dns.Msg) bool {
	if msg.Rcode != dns.RcodeSuccess || len(msg.Answer) > 0 || msg.Authoritative {
		return false
	}
	return hasType(msg.Ns, dns.TypeNS) && !hasType(msg.Ns, dns.TypeSOA)
}

// lame reports whether an empty NOERROR comes from a server that is neither authoritative nor
// recursive. Such a server knows nothing about the name, so glibc and Go ask the next one.
func lame(msg *dns.Msg) bool {
	return msg.Rcode == dns.RcodeSuccess && len(msg.Answer) == 0 && !msg.Authoritative && !msg.RecursionAvailable &&
		!hasType(msg.Ns, dns.TypeSOA)
}

// ask sends q over UDP, and over TCP if the answer does not fit or cannot be read. The
// truncated part is never used. plain, if given, is also sent if q stays without an answer for
// a while.
func (p *Pass) ask(ctx context.Context, server nameserver, q, plain *dns.Msg) (*dns.Msg, *failure) {
	if p.tcp {
		msg, err := p.roundTrip(ctx, server, q, nil, "tcp")
		if err != nil {
			return nil, networkFailure(ctx, server, err, "")
		}
		return msg, nil
	}
	msg, err := p.roundTrip(ctx, server, q, plain, "udp")
	if plain != nil && msg != nil && msg.Id == plain.Id {
		p.noEDNS.Store(server.AddrPort, true)
		p.LogOnce(zap.InfoLevel, "EDNS0 "+server.String(),
			server.String()+" did not answer a question with EDNS0, but the same one without it: asking without it (dig +noedns)")
		q = plain
	}
	if err == nil && !msg.Truncated {
		return msg, nil
	}
	why := "answer truncated (TC=1)"
	bad, isBad := errors.AsType[*malformed](err)
	if isBad {
		why = bad.Error()
	} else if err != nil {
		return nil, networkFailure(ctx, server, err, "")
	}
	msg, err = p.roundTrip(ctx, server, q, nil, "tcp")
	if err != nil {
		p.noEDNS.Delete(server.AddrPort) // perhaps only a packet was lost, and the answer fits with EDNS0
		f := networkFailure(ctx, server, err, fmt.Sprintf("%s, TCP to %s failed: ", why, server))
		f.malformed = isBad
		return nil, f
	}
	return msg, nil
}

// networkFailure describes a network error.
func networkFailure(ctx context.Context, server nameserver, err error, prefix string) *failure {
	f := &failure{rcode: -1}
	cause := err.Error()
	var sys *os.SyscallError
	switch {
	case os.IsTimeout(err) || errors.Is(err, context.DeadlineExceeded):
		f.timedOut = prefix == ""
		cause = fmt.Sprintf("no answer within %s", server.timeout.Round(time.Millisecond))
		if sleep.Ended(ctx) {
			cause = "no answer before the time was up"
		}
	case errors.Is(err, syscall.ECONNREFUSED):
		f.connectionRefused = true
		cause = "connection refused"
	case errors.As(err, &sys):
		cause = sys.Err.Error()
	}
	switch {
	case prefix != "":
		f.text = prefix + cause
	case f.timedOut:
		f.text = fmt.Sprintf("%s from %s", cause, server)
	default:
		f.text = fmt.Sprintf("%s: %s", server, cause)
	}
	return f
}

// malformed is an answer that cannot be read.
type malformed struct{ err error }

func (m *malformed) Error() string {
	return "malformed answer (" + strings.TrimPrefix(m.err.Error(), "dns: ") + ")"
}

// withoutDeadline ends with its context, but hides the deadline. Package net would copy that to the socket,
// where it runs on the real clock even under testing/synctest.
type withoutDeadline struct{ context.Context }

func (withoutDeadline) Deadline() (time.Time, bool) { return time.Time{}, false }

// roundTrip sends q and waits for its answer. Over UDP, plain is sent as well if q has no
// answer after half of the time for EDNS0, and the first answer counts: a firewall may
// silently drop questions with EDNS0.
func (p *Pass) roundTrip(ctx context.Context, server nameserver, q, plain *dns.Msg, network string) (*dns.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, server.timeout)
	defer cancel()
	start := time.Now()
	var d net.Dialer
	c, err := d.DialContext(withoutDeadline{ctx}, network, server.String())
	if err != nil {
		return nil, err
	}
	conn := &dns.Conn{Conn: c, UDPSize: dns.DefaultMsgSize}
	defer conn.Close()
	// The end of the context ends the read.
	stop := context.AfterFunc(ctx, func() {
		if cause := c.SetDeadline(time.Unix(1, 0)); cause != nil {
			p.log.Debug("ended a DNS exchange", zap.NamedError("cause", cause))
		}
	})
	defer stop()
	q.Id = dns.Id()
	err = conn.WriteMsg(q)
	if err != nil {
		return nil, err
	}
	questions := []*dns.Msg{q}
	if plain != nil {
		for plain.Id = dns.Id(); plain.Id == q.Id; {
			plain.Id = dns.Id()
		}
		raw, cause := plain.Pack()
		if cause != nil {
			return nil, cause
		}
		questions = append(questions, plain)
		resend := func() {
			if _, cause := c.Write(raw); cause != nil {
				p.log.Debug("asked without EDNS0 as well", zap.NamedError("cause", cause))
			}
		}
		late := time.AfterFunc(min(cmp.Or(p.ednsWait, ednsTimeout), server.timeout/2), resend)
		defer late.Stop()
		// A server that gets more time may be slow, or it has just started and never got the question.
		for after := p.timeout; after > 0 && after < server.timeout; after += p.timeout {
			later := time.AfterFunc(after, resend)
			context.AfterFunc(ctx, func() { later.Stop() })
		}
	}
	msg, err := receive(conn, questions, network == "udp")
	if err == nil && msg.Truncated && network == "tcp" {
		err = errors.New("the answer is truncated even over TCP")
	}
	fields := []zap.Field{
		zap.String("name", q.Question[0].Name), zap.String("type", dns.TypeToString[q.Question[0].Qtype]),
		zap.Stringer("server", server), zap.String("net", network), zap.Duration("took", time.Since(start)),
	}
	if err != nil {
		p.log.Debug("DNS exchange without an answer", append(fields, zap.NamedError("cause", err))...)
		return nil, err
	}
	p.log.Debug("DNS exchange", append(fields, zap.String("rcode", rcode(msg.Rcode)), zap.Int("answers", len(msg.Answer)))...)
	return msg, nil
}

// receive reads until there is an answer to one of the questions. Other UDP packets belong to
// another question, or are forged, and are ignored.
func receive(conn *dns.Conn, questions []*dns.Msg, udp bool) (*dns.Msg, error) {
	for {
		raw, err := conn.ReadMsgHeader(nil)
		if err != nil {
			if udp && errors.Is(err, dns.ErrShortRead) {
				continue
			}
			return nil, err
		}
		msg := new(dns.Msg)
		err = msg.Unpack(raw)
		asked := func(q *dns.Msg) bool { return msg.Id == q.Id }
		if slices.ContainsFunc(questions, asked) && msg.Response && err != nil {
			if msg.Truncated { // cut in the middle of a record, with TC set
				return msg, nil
			}
			return nil, &malformed{err}
		}
		if err == nil && slices.ContainsFunc(questions, func(q *dns.Msg) bool { return answers(msg, q) }) {
			return msg, nil
		}
		if !udp {
			return nil, &malformed{errors.New("it answers another question")}
		}
	}
}

// answers reports whether msg answers q. A server that could not read the question may leave
// it out.
func answers(msg, q *dns.Msg) bool {
	if msg.Id != q.Id || !msg.Response || msg.Opcode != dns.OpcodeQuery {
		return false
	}
	if len(msg.Question) == 0 {
		return msg.Rcode != dns.RcodeSuccess && msg.Rcode != dns.RcodeNameError
	}
	a := msg.Question[0]
	b := q.Question[0]
	return len(msg.Question) == 1 && strings.EqualFold(a.Name, b.Name) && a.Qtype == b.Qtype && a.Qclass == b.Qclass
}
