package stall

import (
	"cmp"
	"errors"
	"time"
)

const (
	minPause = 125 * time.Millisecond
	maxPause = 5 * time.Second
)

// Backoff spaces the attempts of a transfer, and ends them when Timeout passes without progress.
type Backoff struct {
	Timeout  time.Duration // 0 is no limit
	MaxPause time.Duration // 0 is five seconds

	pause time.Duration
	since time.Time // when the progress stopped; zero before the first failure
}

// Progress forgets the earlier failures.
func (b *Backoff) Progress() {
	b.pause = 0
	b.since = time.Time{}
}

// Next returns the pause after a failure. It returns false if no time is left for another attempt.
func (b *Backoff) Next(failure error) (time.Duration, bool) {
	if b.since.IsZero() {
		b.since = time.Now()
		if stalled, ok := errors.AsType[*Error](failure); ok {
			b.since = b.since.Add(-stalled.After)
		}
	}
	b.pause = min(max(2*b.pause, minPause), cmp.Or(b.MaxPause, maxPause))
	if b.Timeout == 0 {
		return b.pause, true
	}
	left := b.Timeout - time.Since(b.since)
	return min(b.pause, left), left > 0
}
