package etcdinit_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/etcdinit/etcdinit"
	"github.com/etcdinit/etcdinit/discovery"
)

// panicsAfter returns a provider that answers like p a number of times, and then panics.
func panicsAfter(answers int32, p discovery.Provider) discovery.Provider {
	var calls atomic.Int32
	return providerFunc(func(ctx context.Context) ([]discovery.Peer, error) {
		if calls.Add(1) > answers {
			panic("the inventory is nil")
		}
		return p.Discover(ctx)
	})
}

// The first lookup runs in the caller's goroutine, and those during the wait for the peers in another.
func TestProviderPanicIsAnError(t *testing.T) {
	wantNoLeak(t)
	for answers := range int32(2) {
		a := newMembers(t, "a", "b", "c")[0]
		cfg := a.cfg
		cfg.Provider = panicsAfter(answers, cfg.Provider)
		_, err := etcdinit.Init(limited(t), cfg)
		_ = wantError(t, err, 1, "panic: the inventory is nil", "provider_test.go")
		wantFreePorts(t, a)
	}
}

func TestProviderPanicIsAWarningAtARestart(t *testing.T) {
	cfg := newMembers(t, "a")[0].cfg
	_, err := etcdinit.Init(limited(t), cfg)
	require.NoError(t, err)
	core, logs := observer.New(zap.WarnLevel)
	cfg.Logger = zap.New(core)
	cfg.Provider = panicsAfter(0, nil)
	result, err := etcdinit.Init(limited(t), cfg)
	if err != nil || result.Action != etcdinit.Kept || !strings.Contains(fmt.Sprint(logs.All()), "the inventory is nil") {
		t.Errorf("got %+v, %v, and the warnings %v", result, err, logs.All())
	}
}

func TestSlowProviderIsLogged(t *testing.T) {
	wantNoLeak(t)
	cfg := newMembers(t, "a")[0].cfg
	core, logs := observer.New(zap.InfoLevel)
	cfg.Logger = zap.New(core)
	listed := cfg.Provider
	cfg.Provider = providerFunc(func(ctx context.Context) ([]discovery.Peer, error) {
		for logs.FilterMessageSnippet("waiting: an answer from Config.Provider").Len() == 0 {
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			time.Sleep(10 * time.Millisecond)
		}
		return listed.Discover(ctx)
	})
	_, err := etcdinit.Init(limited(t), cfg)
	require.NoError(t, err)
}

type completeList struct{ discovery.Provider }

func (completeList) Sized() bool { return true }

func TestSizedProviderNeedsNoSize(t *testing.T) {
	cfg := newMembers(t, "a")[0].cfg
	cfg.Size = 0
	cfg.Provider = completeList{cfg.Provider}
	_, err := etcdinit.Init(limited(t), cfg)
	require.NoError(t, err)
}
