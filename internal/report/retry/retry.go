// Package retry implements the retry loop for commands that wait for a running cluster.
package retry

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
)

// Loop describes a wait.
type Loop struct {
	For    string // what is awaited, such as "the cluster"
	Doing  string // what a signal interrupts, such as "removing members"
	Pause  time.Duration
	OnWait func(progress.Wait)
}

// Run calls round until it is done. A round that is not done has either made progress, and the next
// one follows at once, or it returns the obstacle to wait for. When the time is up, Run returns the
// last obstacle. A round that fails for good is done, and returns its error.
func (l Loop) Run(ctx context.Context, round func() (done bool, _ error)) error {
	defer l.OnWait(progress.Wait{})
	var obstacle error
	for attempt := 1; ; attempt++ {
		done, err := round()
		switch {
		case done && err == nil:
			return nil
		case sleep.Canceled(ctx):
			return l.interrupted(ctx)
		case done:
			return err
		case err == nil:
			obstacle = nil
			continue
		case obstacle == nil || !sleep.Ended(ctx): // a request that the timeout cut off is not the cause
			obstacle = err
		}
		m := exit.Describe(obstacle)
		l.OnWait(progress.Wait{For: l.For, Attempt: attempt}.Because(exit.Message{Msg: m.Msg, Details: m.Details}).Within(ctx, l.Pause))
		switch err = sleep.For(ctx, l.Pause); {
		case sleep.Canceled(ctx):
			return l.interrupted(ctx)
		case err != nil:
			return obstacle
		}
	}
}

func (l Loop) interrupted(ctx context.Context) error {
	return fmt.Errorf("%w while %s", context.Cause(ctx), l.Doing)
}
