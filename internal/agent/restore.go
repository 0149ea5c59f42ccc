package agent

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/phrase"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/seed"
)

// restoring reports whether the new cluster here needs the snapshot, and it was not read yet.
func (a *agent) restoring() bool {
	return a.Restore != nil && a.disk.Empty() && (a.staged == nil || !a.staged.There() || a.Restore.Source.Outdated(&a.view))
}

// withContent adds to a plan the data that the members start with.
func (a *agent) withContent(plan *seed.Plan) (*seed.Plan, error) {
	switch {
	case a.Restore == nil:
		return plan, nil
	case a.restoring():
		return plan.Staging(a.Restore.Source.Name()), nil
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
		a.Log.Info("the existing data are kept: a snapshot is restored only if the disks of all members are empty", zap.String("snapshot", a.Restore.Source.Name()))
	}
}

// checkSnapshotVersion refuses a snapshot that the etcd here could not read: a newer one, or
// one that is two minors older (etcd upgrades only from one minor to the next).
func (a *agent) checkSnapshotVersion(s *seed.Staged) error {
	minor, known := etcdconf.Minor(a.EtcdVersion)
	have, ok := etcdconf.Minor(s.Version)
	switch {
	case !ok || have == 0: // a cluster says 3.0 until its leader has heard the version of every member
		a.warn(s.Source + " does not say which version of etcd it comes from: the etcd here must be able to read it")
		return nil
	case !known:
		a.warn(fmt.Sprintf("%s comes from etcd 3.%d; the version of the etcd here is unknown (--etcd-version): it must be 3.%d or 3.%d", s.Source, have, have, have+1))
		return nil
	case have > minor:
		return &exit.Error{Status: exit.Config, Reason: "snapshot-version", Msg: fmt.Sprintf("%s comes from etcd 3.%d, and etcd %s will run here, which cannot read newer data; use etcd 3.%d or 3.%d", s.Source, have, a.EtcdVersion, have, have+1)}
	case have+1 < minor:
		return &exit.Error{Status: exit.Config, Reason: "snapshot-version", Msg: fmt.Sprintf("%s comes from etcd 3.%d, and etcd %s will run here, but etcd upgrades only from one minor to the next; restore with etcd 3.%d or 3.%d, then upgrade", s.Source, have, a.EtcdVersion, have, have+1)}
	}
	return nil
}
