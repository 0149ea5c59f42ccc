// Package panics propagates a panic from a goroutine to the goroutine that is waiting for it, and
// converts panics to errors. An unrecovered panic would terminate the process and so prevent a healthy
// member from starting.
package panics

import (
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
)

// Error is a recovered panic.
type Error struct {
	Value any
	Stack string // of the goroutine that panicked first
}

func (e *Error) Error() string { return fmt.Sprint("panic: ", e.Value) }

// Of wraps a value from recover. The deferred function that has recovered the value must call it.
func Of(value any) *Error {
	if e, ok := value.(*Error); ok {
		return e
	}
	return &Error{Value: value, Stack: string(debug.Stack())}
}

// Result is what a function has returned, or its panic.
type Result[T any] struct {
	value T
	bug   *Error
}

// Try calls f and recovers its panic. A goroutine sends the Result to the one that waits for it.
func Try[T any](f func() T) (r Result[T]) {
	defer func() {
		if value := recover(); value != nil {
			r.bug = Of(value)
		}
	}()
	return Result[T]{value: f()}
}

// Get returns the function's value, or repeats its panic in the calling goroutine.
func (r Result[T]) Get() T {
	if r.bug != nil {
		panic(r.bug)
	}
	return r.value
}

// Catch returns the error of f, or its panic as an *Error.
func Catch(f func() error) error {
	r := Try(f)
	if r.bug != nil {
		return r.bug
	}
	return r.value
}

// Group is a sync.WaitGroup whose Wait repeats the first panic of its goroutines.
type Group struct {
	running sync.WaitGroup
	first   atomic.Pointer[Error]
}

// Go calls f in a new goroutine.
func (g *Group) Go(f func()) {
	g.running.Go(func() {
		defer func() {
			if value := recover(); value != nil {
				g.first.CompareAndSwap(nil, Of(value))
			}
		}()
		f()
	})
}

// Wait returns when all goroutines have ended.
func (g *Group) Wait() {
	g.running.Wait()
	if bug := g.first.Load(); bug != nil {
		panic(bug)
	}
}
