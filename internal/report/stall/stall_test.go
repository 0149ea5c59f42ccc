package stall

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
)

// slowSource sends one byte after each of its delays.
type slowSource struct {
	ctx    context.Context
	delays []time.Duration
}

func (s *slowSource) Read([]byte) (int, error) {
	if len(s.delays) == 0 {
		return 0, io.EOF
	}
	if sleep.For(s.ctx, s.delays[0]) != nil {
		return 0, s.ctx.Err()
	}
	s.delays = s.delays[1:]
	return 1, nil
}

func TestOnlyTheSourceCanStall(t *testing.T) {
	const almost = Limit - time.Second
	for name, tt := range map[string]struct {
		source   []time.Duration
		consumer time.Duration
		stalls   bool
		took     time.Duration
	}{
		"slow source":   {source: []time.Duration{almost, almost, almost}, took: 3 * almost},
		"slow consumer": {source: []time.Duration{almost, almost}, consumer: time.Hour, took: 3*time.Hour + 2*almost},
		"source stops":  {source: []time.Duration{almost, time.Hour}, stalls: true, took: almost + Limit},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				ctx, transfer := Watch(t.Context(), Limit)
				r := transfer.Reader(io.NopCloser(&slowSource{ctx, tt.source}))
				defer r.Close()
				var err error
				for err == nil {
					time.Sleep(tt.consumer)
					_, err = r.Read(make([]byte, 1))
				}
				if _, stalled := errors.AsType[*Error](err); stalled != tt.stalls || time.Since(began) != tt.took {
					t.Errorf("%v after %s, want %s", err, time.Since(began), tt.took)
				}
			})
		})
	}
}

func TestAllowGivesTimeBySize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d Detector
		began := time.Now()
		d.Allow(100 << 20)
		if !d.Wait(t.Context(), Limit) || time.Since(began) != 100*time.Second+Limit {
			t.Errorf("stalled after %s", time.Since(began))
		}
	})
}

func TestBackoffEndsAfterTheTimeoutWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := Backoff{Timeout: time.Minute}
		for failure, want := range map[error]time.Duration{io.ErrUnexpectedEOF: time.Minute, &Error{After: 20 * time.Second}: 40 * time.Second} {
			began := time.Now()
			b.Progress()
			for pause, ok := b.Next(failure); ok; pause, ok = b.Next(failure) {
				if pause > maxPause {
					t.Errorf("a pause of %s", pause)
				}
				time.Sleep(pause)
			}
			if time.Since(began) != want {
				t.Errorf("%v: gave up after %s, want %s", failure, time.Since(began), want)
			}
		}
	})
}
