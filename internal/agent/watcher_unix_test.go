//go:build unix

package agent

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/barrier"
)

func peersAt(addrs ...string) []discovery.Peer {
	var list []discovery.Peer
	for i, a := range addrs {
		list = append(list, discovery.Peer{Name: "m" + strconv.Itoa(i), Host: "M" + strconv.Itoa(i) + ".example.org", Addrs: []netip.Addr{netip.MustParseAddr(a)}})
	}
	return list
}

// until waits for a condition that another goroutine makes true.
func until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(labTime); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		if ok() {
			return
		}
	}
	t.Fatal(what)
}

// TestLookout: the records are looked up when it is time, new addresses are dialled at once,
// and a round that dials the old ones ends.
func TestLookout(t *testing.T) {
	var looks atomic.Int32
	answer := make(chan Found)
	l := newRecordWatcher(t.Context(), zap.NewNop(), func(ctx context.Context) (Found, error) {
		looks.Add(1)
		select {
		case f := <-answer:
			if len(f.Peers) == 0 {
				return f, errors.New("no DNS")
			}
			return f, nil
		case <-ctx.Done():
			return Found{}, ctx.Err()
		}
	})
	l.addrs.update(peersAt("192.0.2.1", "192.0.2.2"))
	l.askEvery(time.Hour)
	time.Sleep(10 * time.Millisecond)
	if looks.Load() != 0 {
		t.Error("asked again at once")
	}
	const often = 20 * time.Millisecond
	l.askEvery(often)
	until(t, "not asked", func() bool { return looks.Load() == 1 })

	round, cancel := l.roundContext(t.Context())
	defer cancel()
	answer <- Found{Peers: peersAt("192.0.2.1", "192.0.2.2")}
	until(t, "no answer", func() bool { l.mu.Lock(); defer l.mu.Unlock(); return l.latest != nil })
	if round.Err() != nil {
		t.Error("the same addresses end a round")
	}
	if f := l.fetch(); f == nil || len(f.Peers) != 2 {
		t.Errorf("found %v", f)
	}
	if l.fetch() != nil {
		t.Error("an answer is fetched twice")
	}
	until(t, "what was due meanwhile is forgotten", func() bool { return looks.Load() == 2 })
	answer <- Found{Peers: peersAt("192.0.2.1", "192.0.2.9")[1:], Self: -1} // a part of the answer
	select {
	case <-round.Done():
	case <-time.After(labTime):
		t.Fatal("a round goes on at addresses that are old")
	}
	select {
	case <-l.moved:
	case <-time.After(labTime):
		t.Fatal("the pause does not end")
	}
	if l.fetch() != nil {
		t.Error("an incomplete answer is taken as complete")
	}
	if got := l.addrs.lookUp("m1.example.org."); len(got) != 1 || got[0].String() != "192.0.2.9" {
		t.Errorf("dialled at %v", got)
	}
	// After failures it asks less often, and not at all if nothing is wrong.
	for failed := range 3 {
		until(t, "not asked", func() bool { return looks.Load() == int32(3+failed) })
		answer <- Found{}
	}
	until(t, "failures do not count", func() bool { l.mu.Lock(); defer l.mu.Unlock(); return l.failures == 3 })
	if got := l.due(); got <= 4*often || got > 8*often {
		t.Errorf("after three failures the next lookup is in %v", got)
	}
	l.askEvery(0)
	if got := l.due(); got < time.Hour {
		t.Errorf("nothing is wrong, but the next lookup is in %v", got)
	}
	l.stop()
	l.stop() // it has ended
}

// TestAskRecords: a peer in an unexpected state is a reason to look up the records.
func TestAskRecords(t *testing.T) {
	for _, tt := range []struct {
		name string
		peer barrier.PeerView
		self barrier.Standing
		want time.Duration // between two lookups of the records
	}{
		{"nothing is wrong", barrier.PeerView{Now: barrier.IsPrepared, Agreed: true}, barrier.Mine, 0},
		{"all wait", barrier.PeerView{Now: barrier.IsWaiting}, barrier.Mine, recheckRecords},
		{"silent", barrier.PeerView{Now: barrier.Silent}, barrier.Mine, recheckSilent},
		{"silent, called a while ago", barrier.PeerView{Now: barrier.Silent, Heard: true}, barrier.Mine, recheckRecords},
		{"silent, but it has called", barrier.PeerView{Now: barrier.Silent, Called: true}, barrier.Mine, 250 * time.Millisecond},
		{"silent, and bound", barrier.PeerView{Now: barrier.Silent, Bound: true}, barrier.Mine, 0},
		{"silent, and left out", barrier.PeerView{Now: barrier.Silent, LeftOut: true}, barrier.Mine, 0},
		{"another plan", barrier.PeerView{Now: barrier.Differs}, barrier.Mine, recheckRecords},
		{"an etcd", barrier.PeerView{Now: barrier.Vague}, barrier.Mine, recheckRecords},
		{"its own URL leads elsewhere", barrier.PeerView{Now: barrier.IsPrepared, Agreed: true}, barrier.Silent, recheckRecords},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := wordsAgent(t, "a", "a", "b")
			a.watcher, a.barrierOpened = &recordWatcher{}, time.Now().Add(-time.Minute)
			a.view = barrier.View{Self: tt.self, Peers: []barrier.PeerView{tt.peer}}
			a.askRecords()
			if a.watcher.every != tt.want {
				t.Errorf("every %v, want %v", a.watcher.every, tt.want)
			}
		})
	}
}

// TestProgressPutsOffLookup: while members appear and make steps, the records are not asked. A member
// that comes and goes does not keep them from being asked.
func TestProgressPutsOffLookup(t *testing.T) {
	a := wordsAgent(t, "a", "a", "b")
	a.watcher = &recordWatcher{}
	for _, step := range []struct {
		now      barrier.Standing
		progress bool
	}{
		{barrier.Silent, false},
		{barrier.Differs, false},
		{barrier.IsWaiting, true},
		{barrier.IsWaiting, false},
		{barrier.IsPrepared, true},
		{barrier.Silent, false},
		{barrier.IsPrepared, false},
		{barrier.IsCommitted, true},
	} {
		a.watcher.asked = time.Now().Add(-time.Minute)
		a.view = barrier.View{Self: barrier.Mine, Peers: []barrier.PeerView{{Now: step.now}}}
		a.askRecords()
		if got := a.watcher.due() > 0; got != step.progress {
			t.Errorf("%s: the lookup is put off: %t", step.now, got)
		}
	}
}

func TestBook(t *testing.T) {
	var b addressBook
	if got := b.lookUp("m0.example.org"); got != nil {
		t.Errorf("an empty book has %v", got)
	}
	if b.update(peersAt("192.0.2.1", "192.0.2.2")) {
		t.Error("the first addresses have moved")
	}
	if b.update(peersAt("192.0.2.1")) {
		t.Error("one that is not listed has moved")
	}
	if !b.update(peersAt("192.0.2.3")) {
		t.Error("another address has not moved")
	}
	// Two members of one host have its addresses.
	two := peersAt("192.0.2.1", "192.0.2.2")
	two[1].Host = two[0].Host
	b.update(two)
	if got := b.lookUp("m0.EXAMPLE.org."); len(got) != 2 {
		t.Errorf("the addresses of a host with two members: %v", got)
	}
	if _, err := b.dial(t.Context(), "tcp", "no port"); err == nil {
		t.Error("an address without a port passes")
	}
}

func needIPv6(t *testing.T) {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp6", "[::1]:0")
	if err != nil {
		t.Skip("no IPv6 here: ", err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

// blackhole is an address that neither accepts nor refuses a connection: its queue is full.
func blackhole(t *testing.T, ip netip.Addr, port int) (at int) {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Close(fd) })
	if err = unix.Bind(fd, &unix.SockaddrInet4{Addr: ip.As4(), Port: port}); err != nil {
		t.Fatal(err)
	}
	if err = unix.Listen(fd, 0); err != nil {
		t.Fatal(err)
	}
	name, err := unix.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	if in, ok := name.(*unix.SockaddrInet4); ok {
		at = in.Port
	}
	for range 8 { // a queue of 0 accepts one or two
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp4", net.JoinHostPort(ip.String(), strconv.Itoa(at)))
		cancel()
		if err != nil {
			return at
		}
		t.Cleanup(func() { _ = c.Close() })
	}
	t.Skip("the queue of a listener does not fill here")
	return 0
}

func listener(t *testing.T, addr string) net.Listener {
	t.Helper()
	var lc net.ListenConfig
	l, err := lc.Listen(t.Context(), "tcp", addr)
	if err != nil {
		t.Skipf("%s: %v", addr, err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// TestDeadAddresses: an address that drops packets does not delay the others.
func TestDeadAddresses(t *testing.T) {
	t.Parallel()
	dead := netip.MustParseAddr("127.9.9.1")
	port := blackhole(t, dead, 0)
	at := func(ip string) string { return net.JoinHostPort(ip, strconv.Itoa(port)) }
	for _, tt := range []struct {
		name  string
		alive string
	}{
		{"the other family", "::1"},
		{"the same family", "127.9.9.2"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			listener(t, at(tt.alive))
			var b addressBook
			b.update([]discovery.Peer{{Host: "m1.example.org", Addrs: []netip.Addr{dead, netip.MustParseAddr(tt.alive)}}})
			ctx, cancel := context.WithTimeout(t.Context(), barrier.RoundTime)
			defer cancel()
			began := time.Now()
			c, err := b.dial(ctx, "tcp", "m1.example.org:"+strconv.Itoa(port))
			if err != nil {
				t.Fatalf("after %v: %v", time.Since(began), err)
			}
			if got := c.RemoteAddr().String(); got != at(tt.alive) {
				t.Errorf("connected to %s", got)
			}
			if took := time.Since(began); took > barrier.RoundTime*3/4 {
				t.Errorf("it took %v of %v", took, barrier.RoundTime)
			}
			if err := c.Close(); err != nil {
				t.Error(err)
			}
		})
	}
	t.Run("all refuse", func(t *testing.T) {
		needIPv6(t)
		l := listener(t, "127.9.9.3:0")
		free := netip.MustParseAddrPort(l.Addr().String()).Port()
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		var b addressBook
		b.update([]discovery.Peer{{Host: "m1.example.org", Addrs: []netip.Addr{netip.MustParseAddr("127.9.9.3"), netip.MustParseAddr("::1")}}})
		if _, err := b.dial(t.Context(), "tcp", "m1.example.org:"+strconv.Itoa(int(free))); !errors.Is(err, unix.ECONNREFUSED) {
			t.Errorf("got %v", err)
		}
	})
	t.Run("both answer", func(t *testing.T) {
		needIPv6(t)
		l := listener(t, "127.9.9.4:0")
		p := strconv.Itoa(int(netip.MustParseAddrPort(l.Addr().String()).Port()))
		six := listener(t, net.JoinHostPort("::1", p))
		c, err := race(t.Context(), "tcp", [2][]string{{l.Addr().String()}, {six.Addr().String()}})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Close(); err != nil { // the other one is closed automatically, or goleak reports it
			t.Error(err)
		}
	})
}
