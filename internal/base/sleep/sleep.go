// Package sleep provides waits that a context can interrupt. It also distinguishes the two reasons why
// a command's context can be done: --timeout expired, or a signal was received.
package sleep

import (
	"context"
	"time"
)

// For waits for d, or until ctx is done: then it returns the cause.
func For(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Ended reports whether ctx has ended in either way, Expired or Canceled. It also counts a deadline
// that has passed shortly before the context's timer fires.
func Ended(ctx context.Context) bool {
	t, ok := ctx.Deadline()
	return ctx.Err() != nil || (ok && time.Until(t) <= 0)
}
