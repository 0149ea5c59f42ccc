package barrier

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/peertls"
)

// NoAnswerWithin begins the message about a peer whose host sends nothing.
const NoAnswerWithin = "no answer within "

// tooSlow is why there is no answer from my own URL, if a round did not wait for one.
const tooSlow = "no answer yet"

// DialFunc dials an address of the form host:port.
type DialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

// prober asks members for their state.
type prober struct {
	material *peertls.Checker
	dial     DialFunc
	// patience is how long a complete round still waits for the answer at my own URL.
	patience  time.Duration
	missedOwn bool                 // that was too short the last time
	clock     func() time.Duration // since boot
	// late is called when a handshake has ended that its round did not wait for. The peer closes
	// the connection soon if no request comes.
	late func()
	mu   sync.Mutex
	kept map[string]*line // by URL: to agents that have answered
}

// round asks every other member at the same time, and this member's own URL if last is nil.
// Otherwise, last is what answered there before.
func (p *prober) round(ctx context.Context, plan Plan, c call, last *Sighting) Round {
	ctx, cancel := context.WithTimeout(ctx, plan.RoundTime())
	defer cancel()
	others := plan.Others()
	r := Round{Peers: make([]Sighting, len(others)), Self: Sighting{Peer: plan.Self, Detail: tooSlow}}
	ask := func(m Member) Sighting {
		s := p.member(ctx, m, c, m.ID != plan.Self)
		switch {
		case s.Detail == NoAnswerWithin:
			s.Detail += plan.RoundTime().String()
		case s.Kind == Agent && s.Answer.Digest == plan.Digest:
			s.Answer.Members = plan.Members // the peer has left them out, see planHeader
		}
		return s
	}
	own := make(chan Sighting, 1)
	if last != nil {
		own <- *last
	} else {
		go func() { own <- ask(plan.Me()) }()
	}
	var wg sync.WaitGroup
	for i, m := range others {
		wg.Go(func() { r.Peers[i] = ask(m) })
	}
	wg.Wait()
	patience := p.patience
	if slices.ContainsFunc(r.Peers, func(s Sighting) bool { return s.Kind == Etcd }) {
		patience = max(patience, lastSelfTime)
		if last != nil { // that may be this very member, at my URL since a moment ago
			<-own
			go func() { own <- ask(plan.Me()) }()
		}
	}
	if p.missedOwn && slices.ContainsFunc(r.Peers, func(s Sighting) bool { return s.Kind == NoAnswer }) {
		patience = max(patience, lastSelfTime) // it may lead to a distant machine, and there is time to find out
	}
	select {
	case r.Self = <-own:
	case <-time.After(patience):
	}
	p.missedOwn = r.Self.Detail == tooSlow
	return r
}

// member asks at the member's peer URLs, in their order, until one answers.
func (p *prober) member(ctx context.Context, m Member, c call, again bool) Sighting {
	switch len(m.PeerURLs) {
	case 0:
		return Sighting{Peer: m.ID, Detail: "it has no peer URL"}
	case 1:
		return p.ask(ctx, m.ID, m.PeerURLs[0], c, again)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan Sighting, len(m.PeerURLs))
	var silent Sighting
	for asked, answered := 0, 0; answered < len(m.PeerURLs); {
		var next <-chan time.Time // stays nil, which blocks, if no URL is left
		if asked < len(m.PeerURLs) {
			at := m.PeerURLs[asked]
			go func() { answers <- p.ask(ctx, m.ID, at, c, again) }()
			asked++
			next = time.After(nextURLTime)
		}
		select {
		case s := <-answers:
			if s.Kind != NoAnswer {
				return s
			}
			answered++
			if !silent.Busy && silent.Trust == Trusted { // or it says more than the others
				silent = s
			}
		case <-next:
		}
	}
	return silent
}

// ask makes one sighting. Only the process that was dialled counts, so no redirect or proxy is
// followed. If again is set, the connection to an agent may serve several rounds.
func (p *prober) ask(ctx context.Context, id, raw string, c call, again bool) Sighting {
	s := Sighting{Peer: id, URL: raw}
	u, ok := hosturl.Split(raw)
	if !ok {
		s.Detail = raw + " is not of the form http://host:port"
		return s
	}
	l := &line{}
	if again {
		l = p.take(ctx, raw, c.state)
	}
	defer func() {
		if again && (s.Kind == Agent || l.tls != nil) {
			p.keep(raw, l)
		} else {
			l.end()
		}
	}()
	get := func(path string) (*http.Response, error) { return p.get(ctx, u, path, c, &s, l) }
	resp, err := get(Path)
	if err != nil {
		s.Detail, s.Trust = plain(err), distrust(err)
		return s
	}
	defer drop(resp)
	switch {
	case resp.Header.Get(refusedHeader) != "":
		s.Trust, s.Detail = RefusesMine, refusedWords(resp.Body)
	case resp.StatusCode == http.StatusOK:
		data, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
		if err != nil {
			s.Kind, s.Detail = Garbage, "answer broken off: "+err.Error()
			return s
		}
		if s.Answer, err = parseAnswer(data); err != nil {
			s.Kind, s.Detail = Garbage, err.Error()
			return s
		}
		s.Kind, s.key = Agent, key(s.Answer.Proposal)
	case resp.StatusCode >= http.StatusInternalServerError || resp.StatusCode == http.StatusTooManyRequests:
		s.Detail, s.Busy = "it is busy: HTTP "+strconv.Itoa(resp.StatusCode), resp.Header.Get(busyHeader) != ""
	default:
		s.etcd(get)
		if s.Kind == Garbage {
			s.Detail = "HTTP " + strconv.Itoa(resp.StatusCode) + " from a process that is neither etcdinit nor etcd: " + s.Detail
		}
	}
	return s
}

// line is a connection to a peer.
type line struct {
	conn    net.Conn   // nil: none is open
	raw     net.Conn   // without TLS
	tls     *agreement // while the two sides agree on TLS; otherwise nil
	dialled time.Duration
	took    time.Duration // to open it and get the first answer
	from    *io.LimitedReader
	in      *bufio.Reader
	stop    func() bool // ends the watch over the round's context
	last    *http.Response
}

// agreement is a TLS handshake. The other fields are valid when done is closed.
type agreement struct {
	done  chan struct{}
	took  time.Duration
	conn  *tls.Conn
	certs []string // what is wrong with the peer's certificate
	err   error
}

// ready reports whether this round can use the result: the reason of a failure, or a connection
// over which there is still time for an answer. A fast handshake is always used: near the end of
// --timeout, rounds are short.
func (a *agreement) ready(ctx context.Context) bool {
	select {
	case <-a.done:
	default:
		return false
	}
	end, limited := ctx.Deadline()
	return a.err != nil || !limited || a.took < RoundTime/2 || time.Until(end) >= answerTime
}

// end closes the connection, if there is one.
func (l *line) end() {
	switch {
	case l.tls != nil:
		_ = l.raw.Close() // ends the handshake
	case l.conn != nil:
		l.stop()
		_ = l.conn.Close() // nothing more is read from it
	}
	l.conn, l.tls, l.last = nil, nil, nil
}

// watch closes the connection when a round ends, so that the read ends too.
func (l *line) watch(ctx context.Context) {
	raw := l.raw
	l.stop = context.AfterFunc(ctx, func() { _ = raw.Close() })
}

// free reports whether another request can be sent: the last answer was read to its end, and
// the peer keeps the connection.
func (l *line) free() bool {
	return l.conn != nil && l.last != nil && !l.last.Close && l.last.Body.Close() == nil && l.from.N > 0
}

// take returns the connection to the agent at a URL, or an empty one.
func (p *prober) take(ctx context.Context, at string, mine State) *line {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.kept[at]
	delete(p.kept, at)
	if l == nil {
		return &line{}
	}
	if l.tls != nil {
		return l
	}
	l.watch(ctx)
	limit := max(lineTime, min(lineFactor*l.took, slowLineTime))
	if mine == Waiting {
		limit = waitingLineTime
	}
	if p.clock()-l.dialled > limit {
		l.end()
	}
	return l
}

// keep stores a connection for the next round.
func (p *prober) keep(at string, l *line) {
	if l.tls == nil && (!l.free() || !l.stop()) { // the round has ended, and closes it
		l.end()
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.kept == nil {
		p.kept = make(map[string]*line)
	}
	p.kept[at] = l
}

// close ends the connections.
func (p *prober) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.kept {
		l.end()
	}
	clear(p.kept)
}

// get makes one request. The answer is valid until the next one. http.Transport would do the same
// with four more goroutines, which is a third of what a round costs.
func (p *prober) get(ctx context.Context, u hosturl.URL, path string, c call, s *Sighting, l *line) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String()+path, nil) //nolint:gocritic // NoBody is copied through a buffer of 32 KiB
	if err != nil {
		return nil, err
	}
	if c.id != "" {
		req.Header.Set(callHeader, c.String())
	}
	req.Header.Set(planHeader, c.digest)
	if l.conn != nil {
		s.Addr = l.raw.RemoteAddr().String()
	}
	for kept := l.free(); ; kept = false {
		if !kept {
			if err := p.open(ctx, u, s, l); err != nil {
				return nil, err
			}
		}
		l.from.N = maxResponse
		_ = req.Write(l.conn) // if this fails, the peer may still have sent a reason, which is read next
		asked := p.clock()
		if l.last, err = http.ReadResponse(l.in, req); err == nil {
			if !kept {
				l.took += p.clock() - asked // the system accepts a connection before a busy agent does
			}
			return l.last, nil
		}
		l.end()
		if !kept || ctx.Err() != nil { // otherwise the peer has closed it meanwhile
			return nil, cmp.Or(ctx.Err(), err)
		}
	}
}

// open dials the peer, or waits for a handshake that an earlier round has begun.
func (p *prober) open(ctx context.Context, u hosturl.URL, s *Sighting, l *line) error {
	if l.tls == nil {
		l.end()
		began := p.clock()
		conn, err := p.dial(ctx, "tcp", u.Addr())
		if err != nil {
			return err
		}
		l.conn, l.raw, l.dialled, l.took = conn, conn, began, p.clock()-began
		if u.Scheme == "https" {
			l.tls = &agreement{done: make(chan struct{})}
			go p.agree(context.WithoutCancel(ctx), l.tls, conn, u.Host)
		}
	}
	s.Addr = l.raw.RemoteAddr().String()
	if a := l.tls; a != nil {
		select {
		case <-a.done:
		case <-ctx.Done():
		}
		if !a.ready(ctx) {
			go func() {
				<-a.done
				if a.err == nil && p.late != nil {
					p.late()
				}
			}()
			return cmp.Or(ctx.Err(), context.DeadlineExceeded) // a later round uses the result
		}
		l.tls, s.Certs = nil, a.certs
		if a.err != nil {
			_ = l.raw.Close()
			l.conn = nil
			return a.err
		}
		l.conn, l.took = a.conn, l.took+a.took
	}
	l.watch(ctx)
	l.from = &io.LimitedReader{R: l.conn}
	l.in = bufio.NewReader(l.from)
	return nil
}

// agree makes the TLS handshake.
func (p *prober) agree(ctx context.Context, a *agreement, conn net.Conn, host string) {
	ctx, cancel := context.WithTimeout(ctx, peertls.HandshakeTimeout)
	defer cancel()
	began := p.clock()
	a.conn = tls.Client(conn, p.material.ClientConfig(host, func(f string) { a.certs = append(a.certs, f) }))
	a.err = a.conn.HandshakeContext(ctx)
	a.took = p.clock() - began
	close(a.done)
}

// maxResponse limits an answer, including its header.
const maxResponse = 16<<10 + maxAnswer + 1

// refusedWords is why an agent refuses this node's certificate.
func refusedWords(body io.Reader) string {
	data, err := io.ReadAll(io.LimitReader(body, maxRefusal))
	if err != nil || len(data) == 0 {
		return "it does not say why"
	}
	return cut(printable(strings.TrimSpace(string(data))), maxRefusal)
}

// distrust says which side made TLS fail.
func distrust(err error) Trust {
	var bad *peertls.CertError
	var alert tls.AlertError
	var remote *net.OpError
	switch {
	case errors.As(err, &bad):
		return BadCert
	case errors.As(err, &remote) && remote.Op == "remote error":
		switch text := remote.Error(); {
		case strings.Contains(text, "certificate"), strings.Contains(text, "access denied"):
			return RefusesMine
		}
		return NoCommonTLS
	case errors.As(err, &alert), strings.Contains(err.Error(), "tls: "):
		return NoCommonTLS
	}
	return Trusted
}

func drop(resp *http.Response) {
	_ = resp.Body.Close() // nothing more is read from it
}

// etcd recognises an etcd by the header with its cluster's ID, which it sends on its peer port
// from the start.
func (s *Sighting) etcd(get func(string) (*http.Response, error)) {
	resp, err := get("/members")
	if err != nil {
		s.Kind, s.Detail = NoAnswer, plain(err)
		return
	}
	defer drop(resp)
	s.Kind = Garbage
	id := headerID(resp.Header, "X-Etcd-Cluster-Id")
	if resp.StatusCode != http.StatusOK || !validID(id) {
		s.Detail = "no cluster ID at /members"
		return
	}
	var list []struct {
		ID         uint64   `json:"id"`
		Name       string   `json:"name"`
		PeerURLs   []string `json:"peerURLs"`
		ClientURLs []string `json:"clientURLs"`
		IsLearner  bool     `json:"isLearner"`
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(&list); err != nil || len(list) > MaxMembers {
		s.Detail = "no list of members at /members"
		return
	}
	s.Kind, s.ClusterID, s.Detail = Etcd, id, ""
	for _, m := range list {
		s.Members = append(s.Members, Member{ID: strconv.FormatUint(m.ID, 16), Name: clean(m.Name), PeerURLs: cleanAll(m.PeerURLs), ClientURLs: cleanAll(m.ClientURLs), Learner: m.IsLearner, Started: len(m.ClientURLs) > 0})
	}
	s.Version = version(get)
}

// version is only for messages.
func version(get func(string) (*http.Response, error)) string {
	resp, err := get("/version")
	if err != nil {
		return ""
	}
	defer drop(resp)
	var v struct {
		Server string `json:"etcdserver"`
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, 4<<10)).Decode(&v); err != nil {
		return ""
	}
	return clean(v.Server)
}

// plain says in a few words why a dial or an exchange failed.
func plain(err error) string {
	var dns *net.DNSError
	var sys syscall.Errno
	text := err.Error()
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return NoAnswerWithin // the round adds its limit
	case errors.As(err, &dns):
		return dns.Error()
	case errors.As(err, &sys):
		return sys.Error()
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "it closed the connection"
	case strings.Contains(text, "server gave HTTP response to HTTPS client"), strings.Contains(text, "does not look like a TLS handshake"):
		return "it speaks plain HTTP, this node expects TLS"
	case strings.Contains(text, "remote error: tls: "):
		_, alert, _ := strings.Cut(text, "remote error: tls: ")
		return "it broke off TLS: " + clean(alert)
	case strings.Contains(text, "malformed HTTP response"):
		return "it does not speak plain HTTP (it may expect TLS)"
	}
	return clean(text)
}

// whoListens asks the process that has the address which could not be bound.
func whoListens(ctx context.Context, u hosturl.URL, m *peertls.Checker) Sighting {
	if ip := net.ParseIP(u.Host); u.Host == "" || ip != nil && ip.IsUnspecified() {
		u.Host = "localhost"
	}
	open := m.WithoutChecks()                 // its certificate does not matter: this is only for a message
	once := func() time.Duration { return 0 } // each connection is used once
	p := &prober{material: open, dial: (&net.Dialer{}).DialContext, clock: once}
	ctx, cancel := context.WithTimeout(ctx, RoundTime)
	defer cancel()
	return p.ask(ctx, "", u.String(), call{}, false)
}
