package promotion

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/panics"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// The pause after a failed promotion doubles from minRetry to maxRetry.
const (
	minRetry = time.Second
	maxRetry = 10 * time.Second
)

// Stay runs the promotion of a sidecar, and returns only when ctx ends. The kubelet does not start etcd
// while the sidecar is down, so errors are logged and retried. The statuses 42 and 45 are not retried, nor is
// any error after a failed comparison, because a second one could pass that member.
//
// The error is that of a promotion which ctx has interrupted.
func Stay(ctx context.Context, log *zap.Logger, promote func() error) error {
	logged := ""
	for pause := minRetry; ; pause = min(2*pause, maxRetry) {
		err := panics.Catch(promote)
		if ctx.Err() != nil {
			return err
		}
		if err == nil {
			break
		}
		status := exit.Of(err)
		final := status == exit.Unsafe || status == exit.Differs || errors.As(err, new(afterDifferenceError))
		if m := exit.Describe(err); m.String() != logged {
			logged = m.String()
			m.Warn(log, zap.Int("status", int(status)), zap.String("reason", string(exit.ReasonOf(err))), zap.Bool("retry", !final))
		}
		if final || sleep.For(ctx, pause) != nil {
			break
		}
	}
	<-ctx.Done()
	return nil
}
