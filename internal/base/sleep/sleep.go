// Package sleep waits on a context. It also tells the two ways apart in which a command's context
// ends: its --timeout, and a signal.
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

// Over reports whether ctx is done, or is about to be: a deadline may pass shortly
// before the context's timer fires.
func Over(ctx context.Context) bool {
	t, ok := ctx.Deadline()
	return ctx.Err() != nil || (ok && time.Until(t) <= 0)
}
