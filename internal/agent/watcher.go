package agent

import (
	"context"
	"math"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/dial"
	"github.com/etcdinit/etcdinit/internal/hosturl"
)

// recordWatcher looks up the records again while an agent waits. It has its own goroutine, so
// that a dead DNS server does not slow down a round. New addresses are dialled at once.
type recordWatcher struct {
	addrs  addressBook
	moved  chan struct{} // signals that a host has other addresses, which starts a round
	wake   chan struct{} // signals that the interval has changed
	cancel context.CancelFunc
	done   chan struct{}

	mu       sync.Mutex
	latest   *Found             // not fetched yet
	cut      context.CancelFunc // ends the round that dials old addresses
	every    time.Duration      // between two lookups; 0: none is needed
	asked    time.Time          // the last lookup, or the last progress
	progress int                // the highest so far, see progressOf
	failures int
}

// newRecordWatcher starts a watcher that asks with look.
func newRecordWatcher(ctx context.Context, log *zap.Logger, look func(context.Context) (Found, error)) *recordWatcher {
	ctx, cancel := context.WithCancel(ctx)
	l := &recordWatcher{moved: make(chan struct{}, 1), wake: make(chan struct{}, 1), cancel: cancel, done: make(chan struct{}), asked: time.Now()}
	go func() {
		defer close(l.done)
		for {
			select {
			case <-ctx.Done():
				return
			case <-l.wake:
				continue
			case <-time.After(l.due()):
			}
			if l.due() > 0 { // there was progress meanwhile
				continue
			}
			looked := time.Now()
			found, err := look(ctx)
			if err != nil {
				log.Debug("records looked up again", zap.Error(err))
			}
			l.mu.Lock()
			l.asked = looked
			l.mu.Unlock()
			l.store(found)
		}
	}()
	return l
}

// store keeps a complete answer until the loop fetches it. If a peer has another address now,
// even in an incomplete answer, it ends the round that still dials the old one, and the pause
// after it.
func (l *recordWatcher) store(found Found) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(found.Peers) == 0 {
		l.failures++
		return
	}
	l.failures = 0
	if found.Self >= 0 {
		l.latest = &found
	}
	if !l.addrs.update(found.Peers) {
		return
	}
	if l.cut != nil {
		l.cut()
	}
	select {
	case l.moved <- struct{}{}:
	default:
	}
}

// fetch returns the latest answer that was not fetched yet, or nil.
func (l *recordWatcher) fetch() *Found {
	l.mu.Lock()
	defer l.mu.Unlock()
	found := l.latest
	l.latest = nil
	return found
}

// askEvery sets the interval between lookups of the records, until it is called again.
func (l *recordWatcher) askEvery(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if d == l.every {
		return
	}
	l.every = d
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// advanced starts the interval again if the birth has come further than ever: then the records are good
// enough for now.
func (l *recordWatcher) advanced(progress int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if progress > l.progress {
		l.progress, l.asked = progress, time.Now()
	}
}

// due is the time until the next lookup.
func (l *recordWatcher) due() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.every == 0 {
		return math.MaxInt64
	}
	return time.Until(l.asked.Add(min(l.every<<min(l.failures, 8), max(l.every, recheckSeldom))))
}

// roundContext is a context for one round: it ends when the addresses that the round dials
// turn out to be old.
func (l *recordWatcher) roundContext(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = cancel
	return ctx, cancel
}

func (l *recordWatcher) stop() {
	l.cancel()
	<-l.done
}

// askRecords looks up the records again if a peer is not as expected: it does not answer, or
// has another plan, proposal or roster. DNS servers may not all have the new records yet, or a
// member has moved: then two machines can be one member, each for the nodes whose resolver
// names it.
func (a *agent) askRecords() {
	a.watcher.advanced(progressOf(&a.view))
	var every time.Duration
	if a.view.Self != barrier.Mine {
		every = recheckRecords
	}
	present := 0
	for i := range a.view.Peers {
		p := &a.view.Peers[i]
		switch {
		case p.Called && time.Since(a.barrierOpened) > recheckRecords: // at first it may still be starting
			a.watcher.askEvery(recheckSoon)
			return
		case p.Agreed, p.Bound, p.LeftOut:
		case a.disk == decision.DiskEmpty && p.Now.Agrees() && p.Now != barrier.IsReleased:
			present++
		case p.Now != barrier.Silent, p.Heard, time.Since(a.barrierOpened) < recheckSeldom:
			every = recheckRecords
		case every == 0:
			every = recheckSilent
		}
	}
	if len(a.view.Peers) > 0 && present == len(a.view.Peers) { // all are here and still wait: the records may lack a member
		every = recheckRecords
	}
	a.watcher.askEvery(every)
}

// progressOf grows with each member that appears, and with each step of a member.
func progressOf(v *barrier.View) (sum int) {
	for i := range v.Peers {
		if p := &v.Peers[i]; p.Now.Agrees() {
			sum += 1 + int(p.Now-barrier.IsWaiting)
		}
	}
	return sum
}

// takeRecords uses what the watcher has found. While the disk is not bound, it also takes a
// plan that has changed in DNS.
func (a *agent) takeRecords() error {
	if a.watcher == nil {
		return nil
	}
	found := a.watcher.fetch()
	if found == nil || found.Self < 0 || a.plan == nil {
		return nil
	}
	rebind := a.ListenSelf && a.barrier != nil && a.found != nil && found.Addr != a.found.Addr
	if !a.disk.Empty() {
		if a.disk != decision.DiskPending || !hosturl.Same(found.Peer().PeerURLs, a.plan.Self.PeerURLs) { // the handoff uses its client URLs
			return nil
		}
		if a.found = found; rebind {
			return a.restart()
		}
		return nil
	}
	err := a.checkSwapped(*found)
	plan := a.plan
	if err == nil {
		plan, err = a.planFor(*found)
	}
	if err != nil { // it may be wrong only for a moment
		a.warn("the new answer of discovery is not used: " + err.Error())
		return nil
	}
	last := a.plan
	a.found, a.plan = found, plan
	if plan.Digest() != last.Digest() || plan.MemberID != last.MemberID {
		a.Log.Info("the answer of discovery has changed: planning again", zap.Int("members", len(plan.Members)), zap.String("member_id", plan.MemberID.String()))
		a.asked, a.view, a.pause = false, barrier.View{}, 0
	}
	switch {
	case rebind, plan.MemberID != last.MemberID: // the peers must not confuse this member with the other one
		return a.restart()
	case plan.Digest() != last.Digest():
		a.cluster.forget()
		if a.barrier != nil {
			a.barrier.Replan(barrierPlan(plan))
		}
	}
	return nil
}

// addressBook has the addresses at which peers are dialled, by host name.
type addressBook struct {
	mu    sync.Mutex
	addrs map[string][]netip.Addr
}

// update stores the addresses of peers; it reports whether a known host has none of its old
// addresses now.
func (b *addressBook) update(peers []discovery.Peer) (moved bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.addrs == nil {
		b.addrs = make(map[string][]netip.Addr)
	}
	fresh := make(map[string][]netip.Addr)
	for _, p := range peers {
		if host := strings.ToLower(p.Host); len(p.Addrs) > 0 {
			fresh[host] = append(fresh[host], p.Addrs...)
		}
	}
	for host, addrs := range fresh {
		old, known := b.addrs[host]
		moved = moved || known && !slices.ContainsFunc(addrs, func(addr netip.Addr) bool { return slices.Contains(old, addr) })
		b.addrs[host] = addrs
	}
	return moved
}

func (b *addressBook) lookUp(host string) []netip.Addr {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.addrs[strings.TrimSuffix(strings.ToLower(host), ".")]
}

// dial reaches a peer at the addresses that discovery gave, so that the planned host is
// dialled; other hosts use the system's resolver. Both address families are tried at the same
// time, so that a dead one costs no time.
func (b *addressBook) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	addrs := b.lookUp(host)
	if len(addrs) == 0 {
		return (&net.Dialer{}).DialContext(ctx, network, addr)
	}
	var families [2][]string
	for _, ip := range addrs {
		family := 0
		if ip.Is6() {
			family = 1
		}
		families[family] = append(families[family], net.JoinHostPort(ip.String(), port))
	}
	return race(ctx, network, families)
}

type dialled struct {
	conn net.Conn
	err  error
}

// race dials the addresses of each family one after the other, both families at the same time,
// and returns the first connection.
func race(ctx context.Context, network string, families [2][]string) (net.Conn, error) {
	for i := range families {
		if len(families[i]) == 0 { // there is no race
			return dial.InTurn(ctx, network, families[1-i])
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan dialled, len(families))
	for _, addrs := range families {
		go func() {
			conn, err := dial.InTurn(ctx, network, addrs)
			results <- dialled{conn, err}
		}()
	}
	first := <-results
	if first.err != nil {
		second := <-results
		return second.conn, second.err
	}
	go func() { // the slower connection is not needed
		if slow := <-results; slow.conn != nil {
			_ = slow.conn.Close() // nothing was sent on it
		}
	}()
	return first.conn, nil
}
