package snapshot

import (
	"context"
	"errors"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// The revision of a plain file takes a few reads. That of a compressed or encrypted file takes unpacking
// most of it, possibly several times.

// errLeftPacked ends a comparison at its first packed file.
var errLeftPacked = errors.New("the file was not unpacked")

// comparison is one pass over the files of other tools.
type comparison struct {
	unpacking context.Context // Its end stops the reading of packed files, but not of plain ones.
	onData    func()          // It is called whenever data arrives.
}

// LimitUnpacking makes Newest fail if it still has to unpack a file after timeout. 0 is no limit.
func (l *Listing) LimitUnpacking(timeout time.Duration) { l.unpackTimeout = timeout }

// NewestWithoutUnpacking is like Newest, but ignores the newest packed file of another tool, and all older
// files of other tools. If there is such a file, the choice is Partial.
func (l *Listing) NewestWithoutUnpacking(ctx context.Context, now time.Time) (Choice, error) {
	unpacking, cancel := context.WithCancelCause(ctx)
	cancel(errLeftPacked)
	return l.newest(ctx, now, comparison{unpacking: unpacking, onData: func() {}})
}

// unpackingContext returns the context for comparison.unpacking.
func (l *Listing) unpackingContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if l.unpackTimeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(ctx, l.unpackTimeout, &exit.Error{
		Status: exit.Write, Reason: exit.ReasonSnapshotUnreadable,
		Msg:     "unpacking the archives of other tools takes too long in " + l.source.Name,
		Details: []string{exit.Detail("stopped", sleep.TimeoutError{After: l.unpackTimeout}.Error())},
		Hints: []string{
			"move the archives that you no longer need to another location, or raise --timeout",
			"to check or restore one snapshot, name its file instead of the location",
		},
	})
}
