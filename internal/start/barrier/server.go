package barrier

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/start/peertls"
)

const (
	maxConns = 4 * maxPerHost
	// maxPerHost allows for NAT and proxies, behind which all peers have one address. Each peer keeps a
	// connection, and may open the next before the last one has ended here.
	maxPerHost  = 2 * MaxMembers
	maxRequests = MaxMembers
	// maxHeldRequests is how many raft requests get a delayed answer at a time, so that they leave connections
	// for agents. The delay keeps an etcd with TLS from dialing again at once. Each member sends up to eight.
	maxHeldRequests = maxPerHost / 2
	// maxSnapshotReaders is how many peers may read a snapshot at the same time; others try again
	// later.
	maxSnapshotReaders = 16
	maxHeader          = 4 << 10
	announcementHeader = "Etcdinit-Call"
	// planHeader has the digest of the client's plan. A client with this agent's plan gets no list of the
	// members: it has the same list, and each round would otherwise carry N³ members in all.
	planHeader = "Etcdinit-Plan"
	// refusedHeader marks the answer to a client whose certificate etcd would refuse. It gives
	// the reason, and nothing about this agent.
	refusedHeader = "Etcdinit-Refused"
	// busyHeader distinguishes the 503 of an agent from that of a proxy whose backend is down.
	busyHeader = "Etcdinit-Busy"
	// lookupHeader goes with busyHeader. Checking a client's certificate may need a DNS lookup, and the
	// header describes the one that has timed out.
	lookupHeader = "Etcdinit-Lookup"
	maxRefusal   = 2 << 10
)

// answerFunc returns the answer for a peer, and a function that records that it was sent. If the
// answer is nil, the peer must ask again later. known means that the request had a valid announcement.
type answerFunc func(c announcement, known bool) (a *Answer, sent func())

// server answers peers on the member's listen-peer-urls.
type server struct {
	http          http.Server
	requestSlots  chan struct{}   // one token for each request in progress
	snapshotSlots chan struct{}   // and one for each snapshot that is being read
	raftSlots     chan struct{}   // and one for each request of an etcd that is held
	closing       <-chan struct{} // closed when the server stops
	signalClosing context.CancelFunc
	checker       *peertls.Checker
	snapshot      func() (*os.File, error) // nil: this agent serves no snapshot
	answer        answerFunc
	onRefusal     func(c announcement, known bool, reason refusal)
	onRaftRequest func(r *http.Request, unverified bool) // is called for each request of an etcd
	listeners     []net.Listener
	done          sync.WaitGroup
}

// serve listens on the URLs and answers in the background, until the server is closed.
func serve(
	ctx context.Context, urls []string, listen BindFunc, checker *peertls.Checker,
	snapshot func() (*os.File, error), answer answerFunc,
	onRefusal func(c announcement, known bool, reason refusal),
	onRaftRequest func(r *http.Request, unverified bool), z *zap.Logger,
) (*server, error) {
	life, stop := context.WithCancel(context.WithoutCancel(ctx)) // Only close stops the server.
	s := &server{
		raftSlots: make(chan struct{}, maxHeldRequests), closing: life.Done(), signalClosing: stop,
		requestSlots: make(chan struct{}, maxRequests), snapshotSlots: make(chan struct{}, maxSnapshotReaders),
		checker: checker, snapshot: snapshot, answer: answer,
		onRefusal: onRefusal, onRaftRequest: onRaftRequest,
	}
	s.http = http.Server{
		Handler: s, ReadHeaderTimeout: ioTimeout, ReadTimeout: ioTimeout, WriteTimeout: ioTimeout, IdleTimeout: waitingConnectionAge,
		MaxHeaderBytes: maxHeader, ErrorLog: log.New(debugWriter{z}, "", 0), //nolint:forbidigo // net/http wants one; it writes to the zap logger
		// An empty map turns HTTP/2 off.
		TLSNextProto:                 map[string]func(*http.Server, *tls.Conn, http.Handler){},
		DisableGeneralOptionsHandler: true, // it would answer "OPTIONS *" with 200
		ConnContext: func(ctx context.Context, _ net.Conn) context.Context {
			return context.WithValue(ctx, acceptedKey{}, new(bool))
		},
	}
	conns := &connLimit{perHost: make(map[string]int)}
	for _, u := range urls {
		l, err := bind(ctx, u, listen, checker)
		if err != nil {
			return nil, errors.Join(err, s.close())
		}
		l = &limitedListener{Listener: l, limit: conns}
		if strings.HasPrefix(u, "https:") {
			l = tls.NewListener(l, checker.ServerConfig())
		}
		s.listeners = append(s.listeners, l)
	}
	for _, l := range s.listeners {
		s.done.Go(func() {
			if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
				z.Warn("stopped answering peers on "+l.Addr().String(), zap.Error(err))
			}
		})
	}
	return s, nil
}

// ServeHTTP serves the state and the snapshot. It never answers anything else with 200, 403 or 410:
// running etcds of the cluster send requests to this address too, and a 403 makes them stop.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Connection", "close") // an etcd must dial for each request, which shows where its name leads
	if strings.HasPrefix(r.URL.Path, raftPath) {
		s.serveRaft(w, r)
		return
	}
	wantsSnapshot := r.URL.Path == ContentPath && s.snapshot != nil
	slots := s.requestSlots
	if wantsSnapshot { // a slow reader does not keep others from asking
		slots = s.snapshotSlots
	}
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	default:
		respondBusy(w)
		return
	}
	served := r.URL.Path == StatePath || wantsSnapshot
	if !served || r.URL.RawQuery != "" || r.Method != http.MethodGet {
		http.NotFound(w, r)
		return
	}
	c, known := parseAnnouncement(r.Header.Get(announcementHeader))
	reason, expired := s.checkClient(r, certLookupTime) // expired is a DNS lookup's timeout.
	if expired != nil {
		text := sanitize(expired.Error())
		s.onRefusal(c, known, refusal{reason: text, cause: CauseLookupExpired})
		w.Header().Set(lookupHeader, text)
		respondBusy(w)
		return
	}
	if len(reason) > 0 {
		text := truncate(printable(reason.String()), maxRefusal)
		s.onRefusal(c, known, refusal{reason: text, cause: causeOf(reason)})
		w.Header().Set(refusedHeader, "certificate")
		http.Error(w, text, http.StatusServiceUnavailable)
		return
	}
	if wantsSnapshot {
		s.serveSnapshot(w, r)
		return
	}
	answer, sent := s.answer(c, known)
	if answer == nil {
		respondBusy(w)
		return
	}
	if r.Header.Get(planHeader) == answer.Digest {
		answer.Members = nil // The client has the same list, see planHeader.
	}
	var body bytes.Buffer
	if json.NewEncoder(&body).Encode(answer) != nil {
		respondBusy(w)
		return
	}
	w.Header().Del("Connection") // an agent asks again soon
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(body.Len()))
	_, err := body.WriteTo(w)
	if err = errors.Join(err, http.NewResponseController(w).Flush()); err == nil {
		sent() // if the write failed, the peer is gone or will ask again
	}
}

// acceptedKey is the key of a *bool in a connection's context, which is set once the client is accepted.
type acceptedKey struct{}

// checkClient reports why etcd would refuse a client. Like etcd, it checks a connection only once.
// The error is that of a lookup which has not ended within the limit.
func (s *server) checkClient(r *http.Request, limit time.Duration) (peertls.Findings, error) {
	accepted, known := r.Context().Value(acceptedKey{}).(*bool)
	if known && *accepted {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), limit)
	defer cancel()
	reason, err := s.checker.CheckClient(ctx, r.TLS, r.RemoteAddr)
	if known {
		*accepted = err == nil && len(reason) == 0
	}
	return reason, err
}

// respondBusy tells a peer to ask again.
func respondBusy(w http.ResponseWriter) {
	w.Header().Set(busyHeader, "yes")
	http.Error(w, "busy", http.StatusServiceUnavailable)
}

// serveSnapshot sends the snapshot, or the requested part of it.
func (s *server) serveSnapshot(w http.ResponseWriter, r *http.Request) {
	f, err := s.snapshot()
	if err != nil {
		http.Error(w, "not ready yet", http.StatusServiceUnavailable)
		return
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		http.Error(w, "not ready yet", http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(deadlineWriter{w}, r, "", info.ModTime(), f)
}

// deadlineWriter renews the write deadline for each part of a long response.
type deadlineWriter struct{ http.ResponseWriter }

func (p deadlineWriter) Write(b []byte) (int, error) {
	deadline := time.Now().Add(snapshotPartTimeout)
	if err := http.NewResponseController(p.ResponseWriter).SetWriteDeadline(deadline); err != nil {
		return 0, err
	}
	return p.ResponseWriter.Write(b)
}

func (s *server) close() error {
	s.signalClosing()
	err := s.http.Close()
	for _, l := range s.listeners {
		if cerr := l.Close(); cerr != nil && !errors.Is(cerr, net.ErrClosed) {
			err = errors.Join(err, cerr)
		}
	}
	s.done.Wait()
	return err
}

type debugWriter struct{ z *zap.Logger }

func (w debugWriter) Write(p []byte) (int, error) {
	w.z.Debug("peer connection", zap.String("seen", strings.TrimSpace(string(p))))
	return len(p), nil
}
