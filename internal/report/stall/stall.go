// Package stall distinguishes a slow transfer from one that has stopped. Its timeouts limit the time
// without progress, never the total time.
package stall

import (
	"context"
	"errors"
	"io"
	"math"
	"sync"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
)

// Limit is how long a network transfer may move no data before it counts as broken.
const Limit = 30 * time.Second

// slowestRate is the speed, in bytes a second, that Allow expects of any working storage.
const slowestRate = 1 << 20

// Error reports that a transfer made no progress.
type Error struct {
	After time.Duration
	Err   error // why the last attempt failed; may be nil
}

func (e *Error) Error() string {
	text := "no progress for " + e.After.String()
	if e.Err != nil {
		text += ": " + e.Err.Error()
	}
	return text
}

func (e *Error) Unwrap() error { return e.Err }

// Detector measures the time since a transfer last made progress. The zero value has never seen
// any. Its methods may be called from any goroutine.
type Detector struct {
	mu     sync.Mutex
	last   time.Time
	paused bool
}

// Progress restarts the clock.
func (d *Detector) Progress() { d.Allow(0) }

// Allow restarts the clock before a step that handles size bytes but cannot report progress, such
// as a sync. The step gets extra time in proportion to its size.
func (d *Detector) Allow(size int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.last = time.Now().Add(time.Duration(size/slowestRate) * time.Second)
	d.paused = false
}

// Pause stops the clock until the next progress, while the caller does other work.
func (d *Detector) Pause() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.paused = true
}

// Idle is the time since the last progress.
func (d *Detector) Idle() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.paused:
		return 0
	case d.last.IsZero():
		return math.MaxInt64
	}
	return max(time.Since(d.last), 0)
}

// Wait returns true when there was no progress for limit, or false when ctx ends.
func (d *Detector) Wait(ctx context.Context, limit time.Duration) bool {
	for idle := d.Idle(); idle < limit; idle = d.Idle() {
		if sleep.For(ctx, limit-idle) != nil {
			return false
		}
	}
	return true
}

// Transfer is a Detector that ends a context.
type Transfer struct {
	Detector
	ctx    context.Context // io.Reader has no other way to pass it
	cancel context.CancelCauseFunc
}

// Watch starts the clock, and returns a context that ends with an *Error if there is no progress for
// limit. The caller must call Stop, or close the Reader.
func Watch(ctx context.Context, limit time.Duration) (context.Context, *Transfer) {
	ctx, cancel := context.WithCancelCause(ctx)
	t := &Transfer{ctx: ctx, cancel: cancel}
	t.Progress()
	go func() {
		if t.Wait(ctx, limit) {
			cancel(&Error{After: limit})
		}
	}()
	return ctx, t
}

// Stop ends the context.
func (t *Transfer) Stop() { t.cancel(nil) }

// Explain replaces the error of a canceled request by the reason why it was canceled.
func (t *Transfer) Explain(err error) error {
	if err != nil && !errors.Is(err, io.EOF) && t.ctx.Err() != nil {
		return context.Cause(t.ctx)
	}
	return err
}

// Reader watches r, whose reads must end with the context. The clock runs only during a read, so
// that a slow consumer does not look like a stalled source.
func (t *Transfer) Reader(r io.ReadCloser) io.ReadCloser {
	t.Pause()
	return reader{r, t}
}

type reader struct {
	source   io.ReadCloser
	transfer *Transfer
}

func (r reader) Read(p []byte) (int, error) {
	r.transfer.Progress()
	n, err := r.source.Read(p)
	r.transfer.Pause()
	return n, r.transfer.Explain(err)
}

func (r reader) Close() error {
	defer r.transfer.Stop()
	return r.source.Close()
}
