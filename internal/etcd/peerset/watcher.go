package peerset

import (
	"context"
	"math"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/panics"
)

// Watcher repeats discovery while an agent waits. It has its own goroutine, so that a dead DNS server
// does not slow down a round. New addresses are dialled at once.
type Watcher struct {
	Addrs  AddressBook
	Moved  chan struct{} // signals that a host has other addresses, which starts a round
	wake   chan struct{} // signals that the interval has changed
	cancel context.CancelFunc
	done   chan struct{}

	mu       sync.Mutex
	latest   *Set               // not fetched yet
	bug      *panics.Error      // the panic that has ended the goroutine
	cut      context.CancelFunc // ends the round that dials old addresses
	every    time.Duration      // between two lookups; 0: none is needed
	asked    time.Time          // the last lookup, or the last progress
	progress int                // the highest value that Advanced has received
	failures int
}

// NewWatcher starts a watcher that asks with look.
func NewWatcher(ctx context.Context, log *zap.Logger, look func(context.Context) (Set, error)) *Watcher {
	ctx, cancel := context.WithCancel(ctx)
	l := &Watcher{Moved: make(chan struct{}, 1), wake: make(chan struct{}, 1), cancel: cancel, done: make(chan struct{}), asked: time.Now()}
	go func() {
		defer close(l.done)
		defer l.keepPanic()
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
			l.Store(found)
		}
	}()
	return l
}

// keepPanic keeps a panic of the source for Fetch, and ends the loop's pause. It must be deferred.
func (l *Watcher) keepPanic() {
	value := recover()
	if value == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bug = panics.Of(value)
	l.wakeLoop()
}

// Store keeps a complete answer until the loop fetches it. If a peer has another address now,
// even in an incomplete answer, it ends the round that still dials the old one, and the pause
// after it.
func (l *Watcher) Store(found Set) {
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
	if l.Addrs.Update(found.Peers) {
		l.wakeLoop()
	}
}

// wakeLoop ends the current round, and the pause after it. The caller holds mu.
func (l *Watcher) wakeLoop() {
	if l.cut != nil {
		l.cut()
	}
	select {
	case l.Moved <- struct{}{}:
	default:
	}
}

// Fetch returns the latest answer that was not fetched yet, or nil. If a lookup has panicked, Fetch
// repeats that panic in its caller, which can recover it.
func (l *Watcher) Fetch() *Set {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bug != nil {
		panic(l.bug)
	}
	found := l.latest
	l.latest = nil
	return found
}

// AskEvery sets the interval between lookups.
func (l *Watcher) AskEvery(d time.Duration) {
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

// Advanced restarts the interval if the bootstrap has come further than ever before, because the last
// answer is then good enough for now.
func (l *Watcher) Advanced(progress int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if progress > l.progress {
		l.progress = progress
		l.asked = time.Now()
	}
}

// due is the time until the next lookup.
func (l *Watcher) due() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.every == 0 {
		return math.MaxInt64
	}
	backoff := l.every << min(l.failures, 8)
	limit := max(l.every, maxInterval)
	return time.Until(l.asked.Add(min(backoff, limit)))
}

// RoundContext is a context for one round: it ends when the addresses that the round dials
// turn out to be old.
func (l *Watcher) RoundContext(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = cancel
	return ctx, cancel
}

// Stop ends the watcher and waits for its goroutine.
func (l *Watcher) Stop() {
	l.cancel()
	<-l.done
}

// maxInterval is the longest interval to which failed lookups back off.
const maxInterval = 5 * time.Second
