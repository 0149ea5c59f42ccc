package agent

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/phrase"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/seed"
)

// Restore is the snapshot that a new cluster starts with.
type Restore struct {
	Snapshot seed.Snapshot
	// Bump is added to the latest revision, and everything before it is marked as compacted; 0
	// leaves the revisions as they are.
	Bump uint64
}

// restoring reports whether the new cluster here needs the snapshot, and it was not read yet.
func (a *agent) restoring() bool {
	return a.Restore != nil && a.disk.Empty() && (a.staged == nil || !a.staged.There() || a.outdated())
}

// withContent adds to a plan the data that the members start with.
func (a *agent) withContent(plan *seed.Plan) (*seed.Plan, error) {
	switch {
	case a.Restore == nil:
		return plan, nil
	case a.restoring():
		return plan.Staging(a.Restore.Snapshot.Name), nil
	}
	return plan.Restoring(a.staged, a.Restore.Bump)
}

// contentWords names the data that a plan's members start with, for the other members; "" for
// none.
func contentWords(plan *seed.Plan) string {
	r := plan.Restored
	switch {
	case r == nil:
		return ""
	case r.SHA256 == "":
		return "a snapshot that it has not read yet"
	}
	text := "the snapshot with SHA-256 " + r.SHA256
	if r.Bump > 0 {
		text += " and " + strconv.FormatUint(r.Bump, 10) + " more revisions"
	}
	return text
}

// unhurried is a context for the read of a snapshot or of a member's database. When ctx ends because --timeout has passed,
// the read goes on as long as data arrive: otherwise a slow download would begin again in each
// run, and never end. moved must be called whenever data arrive, and patience is the longest
// time between two such calls.
func (a *agent) unhurried(ctx context.Context, patience time.Duration) (reading context.Context, moved, end func()) {
	reading, cancel := context.WithCancelCause(a.whole)
	var last atomic.Pointer[time.Time]
	stop := context.AfterFunc(ctx, func() {
		for at := last.Load(); at != nil && sleep.For(reading, time.Until(at.Add(patience))) == nil && last.Load() != at; at = last.Load() {
		}
		cancel(context.Cause(ctx))
	})
	return reading, func() { last.Store(new(time.Now())) }, func() { stop(); cancel(nil) }
}

// extended moves the run's deadline by the time that it spent reading a snapshot or a member's database.
func (a *agent) extended(ctx context.Context, cancel context.CancelFunc) (context.Context, context.CancelFunc) {
	at, limited := ctx.Deadline()
	if a.reading == 0 || !limited {
		return ctx, cancel
	}
	cancel()
	at, a.reading = at.Add(a.reading), 0
	return context.WithDeadlineCause(a.whole, at, sleep.TimeoutError{After: a.Timeout})
}

// tellRestored reports, once, that the cluster started with a snapshot's content: if the
// volumes are missing one day, old data must not come back unnoticed.
func (a *agent) tellRestored() {
	r := a.state.Record
	switch {
	case a.seeded && r != nil && r.Restored != nil:
		text := "the cluster starts with the content of the snapshot " + r.Restored.String()
		if !r.Restored.Modified.IsZero() {
			text += " (" + phrase.Age(time.Since(r.Restored.Modified)) + " old)"
		}
		a.warn(text)
	case a.Restore != nil && !a.seeded:
		a.Log.Info("the existing data are kept: a snapshot is restored only if the disks of all members are empty", zap.String("snapshot", a.Restore.Snapshot.Name))
	}
}
