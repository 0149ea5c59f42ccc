// Package deadline provides a context that times out when the test tells it to. With a real timer, all
// work before the expected wait would also have to finish within the timeout, and the test would fail
// on a slow machine.
package deadline

import (
	"context"
	"sync"
	"time"
)

// Context ends with context.DeadlineExceeded when Expire is called, and never before.
type Context struct {
	done chan struct{}
	// cause only keeps the error that context.Cause looks up through Value.
	cause    context.Context
	setCause context.CancelCauseFunc
	expiry   sync.Once

	mu       sync.Mutex
	children map[*func()]struct{}
}

// New returns a context that has not expired.
func New() *Context {
	c := &Context{done: make(chan struct{}), children: make(map[*func()]struct{})}
	c.cause, c.setCause = context.WithCancelCause(context.Background())
	return c
}

// Expire ends the context. When it returns, the derived contexts have ended too, so a run that calls it
// while it reports a wait makes no further attempt.
func (c *Context) Expire(cause error) {
	c.expiry.Do(func() {
		c.setCause(cause)
		close(c.done)
		c.mu.Lock()
		children := c.children
		c.children = nil
		c.mu.Unlock()
		for end := range children {
			(*end)()
		}
	})
}

// AfterFunc is how package context registers a derived context.
func (c *Context) AfterFunc(end func()) (stop func() bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.children == nil {
		return context.AfterFunc(c.cause, end)
	}
	c.children[&end] = struct{}{}
	return func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		_, waiting := c.children[&end]
		delete(c.children, &end)
		return waiting
	}
}

// Deadline reports none, because the time is not known in advance.
func (*Context) Deadline() (time.Time, bool) { return time.Time{}, false }

// Done implements context.Context.
func (c *Context) Done() <-chan struct{} { return c.done }

// Value implements context.Context.
func (c *Context) Value(key any) any { return c.cause.Value(key) }

// Err implements context.Context.
func (c *Context) Err() error {
	select {
	case <-c.done:
		return context.DeadlineExceeded
	default:
		return nil
	}
}
