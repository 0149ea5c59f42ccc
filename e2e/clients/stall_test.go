//go:build e2e

package clients

import (
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/internal/testkit/ci"
)

// write is one that the server has acknowledged.
type write struct {
	n  int
	at time.Time
}

// longestStall is the longest time between from and to without a write. The writes are in order.
func longestStall(writes []write, from, to time.Time) time.Duration {
	var longest time.Duration
	for _, w := range writes {
		if w.at.After(from) && w.at.Before(to) {
			longest, from = max(longest, w.at.Sub(from)), w.at
		}
	}
	return max(longest, to.Sub(from))
}

func wroteSince(writes []write, since time.Time) bool {
	return len(writes) > 0 && writes[len(writes)-1].at.After(since)
}

func TestLongestStall(t *testing.T) {
	ci.AlsoIn(ci.Clients)
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	writes := []write{{at: at(1)}, {at: at(10)}, {at: at(14)}, {at: at(15)}, {at: at(40)}}
	for _, tt := range []struct{ from, to, want int64 }{{9, 16, 4}, {3, 16, 7}, {9, 21, 6}, {20, 30, 10}} {
		if got := longestStall(writes, at(tt.from), at(tt.to)); got != time.Duration(tt.want)*time.Second {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}
