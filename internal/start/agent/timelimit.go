package agent

import (
	"context"
	"errors"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/report/stall"
)

// timeLimit exempts downloads, the wait for a late volume and a restart's requests from --timeout.
type timeLimit struct {
	unlimited context.Context // the run's context without --timeout
	credit    time.Duration   // exempt time that is still to be added to the deadline
}

// whileProgressing returns a context for reading a snapshot or a member's database. When ctx ends
// because of --timeout, the read continues as long as data arrives. Otherwise a slow download would
// start again in each run and never finish. The caller calls moved whenever data arrives, and limit is
// the longest time allowed between two such calls.
func (l *timeLimit) whileProgressing(ctx context.Context, limit time.Duration) (reading context.Context, moved, end func()) {
	reading, cancel := context.WithCancelCause(l.unlimited)
	var transfer stall.Detector
	stop := context.AfterFunc(ctx, func() {
		if !errors.Is(context.Cause(ctx), errClusterAppeared) {
			transfer.Wait(reading, limit)
		}
		cancel(context.Cause(ctx))
	})
	return reading, transfer.Progress, func() { stop(); cancel(nil) }
}

// extended moves the run's deadline by the credit. timeout is the setting, which the error reports.
func (l *timeLimit) extended(ctx context.Context, cancel context.CancelFunc, timeout time.Duration) (context.Context, context.CancelFunc) {
	at, limited := ctx.Deadline()
	if l.credit == 0 || !limited {
		return ctx, cancel
	}
	cancel()
	at = at.Add(l.credit)
	l.credit = 0
	return context.WithDeadlineCause(l.unlimited, at, sleep.TimeoutError{After: timeout})
}
