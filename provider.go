package etcdinit

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/report/progress"
)

// slowAnswer is how long Config.Provider may take before the log shows a wait.
const slowAnswer = time.Second

// loggedProvider logs a wait while the caller's provider has not answered. The built-in sources need no
// such wait, because they limit their requests and report the failure.
type loggedProvider struct {
	provider discovery.Provider
	log      *zap.Logger
}

func (p loggedProvider) Discover(ctx context.Context) ([]discovery.Peer, error) {
	waits := progress.NewLog(p.log)
	defer waits.Clear()
	shown := make(chan struct{})
	timer := time.AfterFunc(slowAnswer, func() {
		defer close(shown)
		waits.Show(progress.Wait{For: "an answer from Config.Provider", Cause: "Discover has not returned"}.Within(ctx, 0))
	})
	defer func() {
		if !timer.Stop() {
			<-shown
		}
	}()
	return p.provider.Discover(ctx)
}

// Sized implements [discovery.Sized] for the caller's provider.
func (p loggedProvider) Sized() bool {
	sized, ok := p.provider.(discovery.Sized)
	return ok && sized.Sized()
}
