package deadline

import (
	"context"
	"sync/atomic"
	"time"
)

// Requests is a context that never ends, for code that makes one request at a time and derives a timeout
// for each. The test sets a long timeout, and calls TimeOut when a request has reached a peer that hangs.
type Requests struct {
	done     chan struct{}
	endLast  atomic.Pointer[func()]
	expiring atomic.Bool
}

// NewRequests returns a context without a request.
func NewRequests() *Requests { return &Requests{done: make(chan struct{})} }

// TimeOut ends the context that was derived last with context.DeadlineExceeded.
func (r *Requests) TimeOut() {
	if end := r.endLast.Swap(nil); end != nil {
		r.expiring.Store(true)
		(*end)()
	}
}

// AfterFunc is how package context registers a derived context.
func (r *Requests) AfterFunc(end func()) (stop func() bool) {
	r.endLast.Store(&end)
	return func() bool { return r.endLast.CompareAndSwap(&end, nil) }
}

// Err returns an error only once in each TimeOut, where package context copies it to the derived context.
func (r *Requests) Err() error {
	if r.expiring.Swap(false) {
		return context.DeadlineExceeded
	}
	return nil
}

// Deadline reports none.
func (*Requests) Deadline() (time.Time, bool) { return time.Time{}, false }

// Done is never closed. With nil, package context would not register a derived context.
func (r *Requests) Done() <-chan struct{} { return r.done }

// Value implements context.Context.
func (*Requests) Value(any) any { return nil }
