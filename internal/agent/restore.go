package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/dbcopy"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/phrase"
	"github.com/etcdinit/etcdinit/internal/progress"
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
		a.warnOfV2Keys()
		return plan.Staging(a.Restore.Source.Name()), nil
	}
	return plan.Restoring(a.staged, a.Restore.Bump)
}

// describeContent names the data that a plan's members start with, for the other members; "" for
// none. The text is only shown: members agree by the plan's digest.
func describeContent(plan *seed.Plan) string {
	r := plan.Restored
	switch {
	case r == nil:
		return ""
	case r.SHA256 == "":
		return "a snapshot that it has not read yet"
	}
	text := "the snapshot with SHA-256 " + r.FileSum()
	if r.Bump > 0 {
		text += " and " + strconv.FormatUint(r.Bump, 10) + " more revisions"
	}
	return text
}

// whileProgressing is a context for the read of a snapshot or of a member's database. When ctx ends because --timeout has passed,
// the read goes on as long as data arrive: otherwise a slow download would begin again in each
// run, and never end. moved must be called whenever data arrive, and patience is the longest
// time between two such calls.
func (a *agent) whileProgressing(ctx context.Context, patience time.Duration) (reading context.Context, moved, end func()) {
	reading, cancel := context.WithCancelCause(a.unlimited)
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
	return context.WithDeadlineCause(a.unlimited, at, sleep.TimeoutError{After: a.Timeout})
}

// reportRestored reports, once, that the cluster started with a snapshot's content: if the
// volumes are missing one day, old data must not come back unnoticed.
func (a *agent) reportRestored() {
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

// warnOfV2Keys warns before a snapshot is read, and so also in a dry run. A recovery has its own
// warning, because it can look at the old data.
func (a *agent) warnOfV2Keys() {
	if a.Etcd.EnableV2() && a.Restore.Source.Recovery() == nil {
		a.warnOf(exit.Message{
			Msg:   "v2 keys will be lost in a restore: enable-v2 is set, but a snapshot contains only v3 keys",
			Hints: []string{"export the v2 keys from the old cluster, and write them again after the restore"},
		})
	}
}

// warnOfReadOnly warns of a snapshot with which the new cluster would reject writes.
func (a *agent) warnOfReadOnly(c *seed.Content) {
	snapshot := exit.Detail("snapshot", c.Source)
	disarm := []string{a.Commands.Etcdctl(a.Etcd.OwnClientURLs()) + " alarm disarm"}
	quota, set := a.Etcd.Quota()
	if c.Size >= quota {
		limit := fmt.Sprintf("%d bytes", quota)
		if !set {
			limit += " (etcd's default)"
		}
		a.warnOf(exit.Message{
			Msg:      "the snapshot exceeds quota-backend-bytes, so the new cluster will reject writes",
			Details:  []string{snapshot, exit.Detail("database", fmt.Sprintf("%d bytes", c.Size)), exit.Detail("quota", limit)},
			Hints:    []string{fmt.Sprintf("set quota-backend-bytes to %d on every node, restart etcd, and run:", 2*c.Size)},
			Commands: disarm,
		})
	}
	if len(c.Alarms) == 0 {
		return
	}
	m := exit.Message{
		Msg:     "the snapshot contains an alarm (" + strings.Join(c.Alarms, ", ") + "), so the new cluster will reject writes",
		Details: []string{snapshot}, Commands: disarm,
	}
	if slices.Contains(c.Alarms, "CORRUPT") {
		m.Hints = []string{"the old members had different data: check that the snapshot is from a healthy member"}
	}
	m.Hints = append(m.Hints, "when etcd is running, run:")
	a.warnOf(m)
}

// stage lets the source choose the snapshot, and reads it.
func (a *agent) stage(ctx context.Context, out decision.Outcome) error {
	choice, err := a.Restore.Source.Choose(ctx, a.peers())
	switch {
	case errors.Is(err, ErrChooseAgain):
		return a.chooseAgain(err)
	case err != nil:
		return err
	case len(choice.Awaited) > 0:
		out.Peers = choice.Awaited
		return a.wait(ctx, out)
	}
	return a.stageSnapshot(ctx, choice)
}

func (a *agent) peers() Peers {
	ask := func(ctx context.Context, plan barrier.Plan) (barrier.View, error) {
		b, err := barrier.New(barrier.Config{Start: barrier.Start{Plan: plan, State: barrier.Waiting}, TLS: a.peerTLS(), Clock: a.clock, Log: a.Log})
		if err != nil {
			return barrier.View{}, settings("peer-tls", "cannot ask the old cluster's members", err)
		}
		defer b.Close()
		return b.Round(ctx), nil
	}
	return Peers{Facts: a.facts(), Barrier: a.barrier, Ask: ask, Warn: a.warnOf, OnWait: a.OnWait}
}

// chooseAgain forgets the staged snapshot. From then on no member agrees to it.
func (a *agent) chooseAgain(why error) error {
	a.Log.Warn(why.Error())
	a.staged = nil
	plan, err := a.planFor(*a.found)
	if err != nil {
		return err
	}
	a.plan, a.asked = plan, false
	a.barrier.Replan(barrierPlan(plan))
	return nil
}

// stageSnapshot reads the snapshot into a staging directory beside the data. Peers get answers
// meanwhile, but none agrees to a plan whose snapshot is unknown.
func (a *agent) stageSnapshot(ctx context.Context, choice Choice) error {
	defer a.span("snapshot")()
	a.staging.Store(true)
	defer a.staging.Store(false)
	s := choice.Snapshot
	pace := progress.NewPace()
	ctx, moved, end := a.whileProgressing(ctx, min(a.Timeout, 2*dbcopy.StallTime)) // a broken download is noticed after dbcopy.StallTime, and goes on
	defer end()
	open := s.Open
	s.Open = func(ctx context.Context) (io.ReadCloser, int64, time.Time, error) {
		r, size, modified, err := open(ctx)
		if _, isFile := r.(*os.File); err == nil && !isFile { // a file may be cloned, and its reads are large
			r = progress.Reader{ReadCloser: r, OnData: moved}
		}
		return r, size, modified, err
	}
	s.Progress = func(read, size int64) {
		moved()
		text, due := pace.Text(read, size)
		if !due {
			return
		}
		a.reportWait(ctx, progress.Interval, progress.Wait{For: "the snapshot " + s.Name, Cause: text})
		if a.barrier != nil {
			a.barrier.SetContent("a snapshot that it is still reading (" + text + ")")
		}
	}
	staged, err := seed.Stage(ctx, a.dirSpec(), s, a.Log)
	if err != nil {
		return a.notStaged(ctx, err, pace.Last())
	}
	if err = a.checkSnapshotVersion(staged); err != nil {
		return err
	}
	a.warnOfReadOnly(&staged.Content)
	staged.Rebirth = choice.Origin
	a.staged, a.reading = staged, pace.Elapsed()
	if err = a.reinspect(); err != nil { // the directory itself may be new
		return err
	}
	if !a.disk.Empty() {
		return a.reset()
	}
	plan, err := a.planFor(*a.found)
	if err != nil {
		return err
	}
	a.Log.Info("the snapshot was read: waiting until all members have the same one", zap.String("snapshot", staged.Source), zap.String("sha256", staged.SHA256), zap.String("file_sha256", staged.File),
		zap.Int64("bytes", staged.Size), zap.Int64("revision", staged.Revision), zap.String("version", staged.Version), zap.Duration("took", pace.Elapsed().Round(time.Millisecond)))
	a.plan, a.asked, a.pause = plan, false, 0
	if a.barrier != nil {
		a.barrier.Replan(barrierPlan(plan))
	}
	return nil
}

// notStaged handles an error in reading the snapshot; read says how much was read.
func (a *agent) notStaged(ctx context.Context, err error, read string) error {
	name := a.Restore.Source.Name()
	failed, known := errors.AsType[*seed.Error](err)
	switch {
	case ctx.Err() != nil && exit.Refusal(err) == nil && sleep.Expired(ctx):
		return &exit.Error{Status: exit.Write, Reason: "snapshot-unreadable", Msg: context.Cause(ctx).Error() + " while the snapshot " + name + " was read (" + read + "); nothing was seeded in " + a.Etcd.DataDir}
	case ctx.Err() != nil && exit.Refusal(err) == nil:
		return a.interrupted(context.Cause(ctx))
	case errors.Is(err, ErrChooseAgain):
		return a.chooseAgain(err)
	case changedMeanwhile(err):
		return a.reinspectAndReset()
	case known && failed.Kind == seed.Invalid:
		return &exit.Error{Status: exit.Unusable, Reason: "snapshot-unusable", Msg: failed.Msg + "; nothing was seeded in " + a.Etcd.DataDir, Err: failed.Err}
	case exit.Refusal(err) != nil: // the error of the source
		refused := *exit.Refusal(err)
		refused.Err = fmt.Errorf("%w; nothing was seeded in %s", cmp.Or(refused.Err, errors.New(name)), a.Etcd.DataDir)
		return &refused
	case known:
		return err
	default: // a disk or a network mount has failed
		return &exit.Error{Status: exit.Write, Reason: "snapshot-unreadable", Msg: "the snapshot could not be read to its end, and nothing was seeded in " + a.Etcd.DataDir + ": check the disk or the network mount that it is on, or restore another copy of it", Err: err}
	}
}
