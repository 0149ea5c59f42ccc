package promotion

import (
	"context"
	"errors"
	"os"
	"sync"
	"syscall"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// ErrEtcdGone ends a promotion whose etcd has exited.
var ErrEtcdGone = errors.New("etcd has exited")

// etcdInterval is how often a promotion checks that its etcd still runs.
const etcdInterval = 200 * time.Millisecond

// WhileRunning returns a context that ends with ErrEtcdGone when etcd has exited. Some supervisors
// signal only etcd, and each restart would leave a promotion behind. Nothing is watched if etcd is nil.
func WhileRunning(parent context.Context, etcd *os.Process) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(parent)
	var watching sync.WaitGroup
	if etcd != nil {
		watching.Go(func() {
			for !errors.Is(etcd.Signal(syscall.Signal(0)), os.ErrProcessDone) {
				if sleep.For(ctx, etcdInterval) != nil {
					return
				}
			}
			cancel(ErrEtcdGone)
		})
	}
	return ctx, func() {
		cancel(nil)
		watching.Wait()
	}
}

// StopEtcdIfRemoved ends etcd if its member was removed. An etcd that was removed before it
// started never finds that out: it would keep running, and its supervisor would not restart it.
func StopEtcdIfRemoved(etcd *os.Process, err error, log *zap.Logger) {
	if etcd == nil || exit.ReasonOf(err) != exit.ReasonRemoved {
		return
	}
	end := os.Kill
	// Process 1 ignores SIGKILL. After SIGTERM its status would be 0, and "restart: on-failure" would not restart it.
	if etcd.Pid == 1 {
		end = syscall.SIGQUIT
	}
	perr := etcd.Signal(end)
	log.Warn("this member was removed from its cluster: ending its etcd, so that it is started again",
		zap.Int("pid", etcd.Pid), zap.NamedError("problem", perr))
}
