package callers

import (
	"sync/atomic"
	"time"
)

// tick is the unit in which listening is counted. A pause of any length counts as one tick.
const tick = 10 * time.Millisecond

// A Stopwatch measures how long a node has listened. It leaves out the time in which the process got no
// CPU, because no caller was accepted then. It stops by itself at the longest AloneTime.
type Stopwatch struct{ ticks atomic.Int64 }

// StartStopwatch returns a running Stopwatch.
func StartStopwatch() *Stopwatch {
	s := &Stopwatch{}
	time.AfterFunc(tick, s.advance)
	return s
}

func (s *Stopwatch) advance() {
	s.ticks.Add(1)
	if s.Elapsed() < ListenAloneTime+lookupTime {
		time.AfterFunc(tick, s.advance)
	}
}

// Elapsed returns the time so far. It is 0 for a nil Stopwatch.
func (s *Stopwatch) Elapsed() time.Duration {
	if s == nil {
		return 0
	}
	return time.Duration(s.ticks.Load()) * tick
}
