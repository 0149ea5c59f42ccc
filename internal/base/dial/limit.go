package dial

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// roundTrips is how many round trips a request may need on a new connection. A restart needs one to
	// connect, two for TLS 1.2, and three for its questions. A status needs as many.
	roundTrips = 6
	// MaxDistanceTime is the most that a limit grows because a host is far away.
	MaxDistanceTime = 2 * time.Second
)

// WithTimeout is context.WithTimeout for a request that may need a new connection. The time for which
// a Resolver makes the request wait does not count. A host that accepts the connection also gets the
// time that its distance needs, so a dead host or a frozen one nearby gets no more than d.
//
// The context's deadline is the present one. It may move, and has passed during a long lookup. A child
// with a later deadline of its own gets none, as with any context, and ends with this one.
func WithTimeout(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return newLimit(parent, d, false)
}

// WithTimeoutIncludingLookups is WithTimeout for a request that must not wait for a name server.
func WithTimeoutIncludingLookups(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return newLimit(parent, d, true)
}

// limit is a context whose deadline can be postponed. It is not built on context.WithCancel, because
// callers tell a timeout from a signal by the error.
type limit struct {
	context.Context

	includesLookups bool
	done            chan struct{}

	mu       sync.Mutex
	timer    *time.Timer
	deadline time.Time
	lookups  int           // how many lookups are awaited; the limit does not expire meanwhile
	distance time.Duration // the part of the deadline that was added for distance
	err      error
}

// limitKey is the key under which a context has its innermost limit.
type limitKey struct{}

func newLimit(parent context.Context, d time.Duration, includesLookups bool) (context.Context, context.CancelFunc) {
	l := &limit{Context: parent, includesLookups: includesLookups, done: make(chan struct{}), deadline: time.Now().Add(d)}
	l.mu.Lock()
	l.timer = time.AfterFunc(d, l.expire)
	l.mu.Unlock()
	if err := parent.Err(); err != nil {
		l.cancel(err)
	}
	stop := context.AfterFunc(parent, func() { l.cancel(parent.Err()) })
	return l, func() {
		stop()
		l.cancel(context.Canceled)
	}
}

func (l *limit) Deadline() (time.Time, bool) {
	l.mu.Lock()
	deadline := l.deadline
	l.mu.Unlock()
	if outer, limited := l.Context.Deadline(); limited && outer.Before(deadline) {
		return outer, true
	}
	return deadline, true
}

func (l *limit) Done() <-chan struct{} { return l.done }

func (l *limit) Err() error {
	if err := l.Context.Err(); err != nil { // AfterFunc may not have run yet
		l.cancel(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

func (l *limit) Value(key any) any {
	if key == (limitKey{}) {
		return l
	}
	return l.Context.Value(key)
}

func (l *limit) cancel(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.end(err)
}

func (l *limit) expire() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lookups == 0 && time.Until(l.deadline) <= 0 {
		l.end(context.DeadlineExceeded)
	}
}

// end ends the context, unless it has ended. The caller holds l.mu.
func (l *limit) end(err error) {
	if l.err != nil {
		return
	}
	l.err = err
	l.timer.Stop()
	close(l.done)
}

// postpone moves the deadline to a later time, and sets the timer again. The caller holds l.mu.
func (l *limit) postpone(deadline time.Time) {
	if l.err != nil {
		return
	}
	if deadline.After(l.deadline) {
		l.deadline = deadline
	}
	l.timer.Reset(time.Until(l.deadline))
}

// pause stops the limit's clock until resume is called. The credit is limited, because the process itself
// may have been stopped.
func (l *limit) pause(atMost time.Duration) (resume func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lookups++
	began := time.Now()
	deadline := l.deadline
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.lookups--
		l.postpone(deadline.Add(min(time.Since(began), atMost)))
	}
}

// limitsOf returns the limits of a context, the innermost first.
func limitsOf(ctx context.Context) (limits []*limit) {
	for l, ok := ctx.Value(limitKey{}).(*limit); ok; l, ok = l.Context.Value(limitKey{}).(*limit) {
		limits = append(limits, l)
	}
	return limits
}

// Pause stops the clocks of all limits that this package has added to a context. They go on when resume
// is called, or after the given time. It is for lookups that no Resolver makes, such as those of a server.
func Pause(ctx context.Context, atMost time.Duration) (resume func()) {
	resumeAll := sync.OnceFunc(pauseAll(limitsOf(ctx), atMost))
	timer := time.AfterFunc(atMost, resumeAll)
	return func() {
		timer.Stop()
		resumeAll()
	}
}

// pauseForLookup stops the clocks of the limits that exclude lookups, until resume is called.
func pauseForLookup(ctx context.Context) (resume func()) {
	return pauseAll(slices.DeleteFunc(limitsOf(ctx), func(l *limit) bool { return l.includesLookups }), LookupTime)
}

func pauseAll(limits []*limit, atMost time.Duration) (resume func()) {
	resumers := make([]func(), len(limits))
	for i, l := range limits {
		resumers[i] = l.pause(atMost)
	}
	return func() {
		for _, resumeOne := range resumers {
			resumeOne()
		}
	}
}

// allowForDistance extends the limits for a host that has accepted a connection after one round trip.
// Of several hosts, only the most distant one counts.
func allowForDistance(ctx context.Context, roundTrip time.Duration) {
	needed := min(roundTrips*roundTrip, MaxDistanceTime)
	for _, l := range limitsOf(ctx) {
		l.mu.Lock()
		if needed > l.distance {
			l.postpone(l.deadline.Add(needed - l.distance))
			l.distance = needed
		}
		l.mu.Unlock()
	}
}
