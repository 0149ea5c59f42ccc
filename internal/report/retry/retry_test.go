package retry

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/report/progress"
)

func TestRun(t *testing.T) {
	const timeout = 10500 * time.Millisecond
	busy := errors.New("busy")
	for _, tt := range []struct {
		name   string
		signal time.Duration
		round  func(ctx context.Context, n int) (bool, error)
		want   string
		took   time.Duration
	}{
		{"progress needs no pause", time.Hour, func(_ context.Context, n int) (bool, error) { return n == 3, nil }, "<nil>", 0},
		{"final error", time.Hour, func(_ context.Context, n int) (bool, error) { return n == 3, busy }, "busy", 2 * time.Second},
		{"signal", time.Second / 2, func(context.Context, int) (bool, error) { return false, busy }, "signal while testing", time.Second / 2},
		{"the timeout is not the cause", time.Hour, func(ctx context.Context, n int) (bool, error) {
			if n == 1 {
				return false, busy
			}
			return false, sleep.For(ctx, time.Minute)
		}, "busy", timeout},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, stop := context.WithCancelCause(t.Context())
				defer time.AfterFunc(tt.signal, func() { stop(errors.New("signal")) }).Stop()
				ctx, cancel := sleep.WithTimeout(ctx, timeout)
				defer cancel()
				began, n := time.Now(), 0
				err := Loop{Doing: "testing", Pause: time.Second, OnWait: func(progress.Wait) {}}.Run(ctx, func() (bool, error) {
					n++
					return tt.round(ctx, n)
				})
				if fmt.Sprint(err) != tt.want || time.Since(began) != tt.took {
					t.Errorf("%v after %s, want %s after %s", err, time.Since(began), tt.want, tt.took)
				}
			})
		})
	}
}
