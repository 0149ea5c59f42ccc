package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/backup"
	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/dbcopy"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/phrase"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/internal/snapshot"
	"github.com/etcdinit/etcdinit/internal/stall"
	"github.com/etcdinit/etcdinit/seed"
)

// restoring reports whether the new cluster here needs the snapshot, and it was not read yet or
// may have to be chosen again.
func (a *agent) restoring() bool {
	return a.Restore != nil && a.disk.Empty() && (a.unread() || a.choiceInDoubt())
}

func (a *agent) unread() bool {
	return !a.chosen.empty && (a.staged == nil || !a.staged.There() || a.Restore.Source.Outdated(&a.view))
}

// withContent adds to a plan the data that the members start with.
func (a *agent) withContent(plan *seed.Plan) (*seed.Plan, error) {
	switch {
	case a.Restore == nil, a.chosen.empty:
		return plan, nil
	case a.disk.Empty() && a.unread():
		a.warnOfV2Keys()
		return plan.Staging(a.Restore.Source.Name()), nil
	}
	return plan.Restoring(a.staged, a.bump)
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

// whileProgressing returns a context for reading a snapshot or a member's database. When ctx ends
// because of --timeout, the read continues as long as data arrives. Otherwise a slow download would
// start again in each run and never finish. The caller calls moved whenever data arrives, and limit is
// the longest time allowed between two such calls.
func (a *agent) whileProgressing(ctx context.Context, limit time.Duration) (reading context.Context, moved, end func()) {
	reading, cancel := context.WithCancelCause(a.unlimited)
	var transfer stall.Detector
	stop := context.AfterFunc(ctx, func() {
		transfer.Wait(reading, limit)
		cancel(context.Cause(ctx))
	})
	return reading, transfer.Progress, func() { stop(); cancel(nil) }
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
		a.warnOf(restoredMessage(r.Restored))
	case a.seeded && a.chosen.empty && r != nil && r.Kind != seed.RecordJoin:
		a.warn("the cluster starts empty: there is no snapshot in " + a.Restore.Source.Name() + " (--restore-allow-empty)")
	case a.Restore != nil && !a.seeded:
		a.Log.Info("the existing data is kept: a snapshot is restored only if the disks of all members are empty",
			zap.String("snapshot", a.Restore.Source.Name()))
	}
}

// restoredMessage describes the snapshot that a new cluster starts with.
func restoredMessage(c *seed.Content) exit.Message {
	revision, taken := strconv.FormatInt(c.Revision, 10), ""
	if c.Bump > 0 {
		revision += fmt.Sprintf(" (+%d)", c.Bump)
	}
	if !c.Modified.IsZero() {
		taken = c.Modified.Format(time.RFC3339) + " (" + phrase.Age(time.Since(c.Modified)) + " old)"
	}
	m := exit.Message{
		Msg:     "the cluster starts with the content of the snapshot " + c.Source,
		Details: []string{exit.Detail("revision", revision), exit.Detail("taken", taken), exit.Detail("SHA-256", c.FileSum())},
	}
	if c.Rebirth != nil {
		m.Msg, m.Details = "the new cluster starts with recovered data", []string{exit.Detail("source", c.Source), m.Details[0]}
	}
	return m
}

// checkSnapshotVersion refuses a snapshot that the etcd here could not read: a newer one, or
// one that is two minors older (etcd upgrades only from one minor to the next).
func (a *agent) checkSnapshotVersion(s *seed.Staged) error {
	minor, known := etcdconf.Minor(a.EtcdVersion)
	have, ok := etcdconf.Minor(s.Version)
	details := []string{exit.Detail("snapshot", s.Source)}
	origin, fitting := fmt.Sprintf("the snapshot comes from etcd 3.%d", have), fmt.Sprintf("etcd 3.%d or 3.%d", have, have+1)
	refuse := func(cause, hint string) error {
		return &exit.Error{
			Status: exit.Config, Reason: "snapshot-version", Msg: origin + ", and etcd " + a.EtcdVersion + " " + cause,
			Details: details, Note: nothingSeeded, Hints: []string{hint},
		}
	}
	switch {
	case !ok || have == 0: // a cluster reports 3.0 until its leader knows the version of every member
		a.warnOf(exit.Message{
			Msg: "the snapshot does not record its etcd version, so compatibility is not checked", Details: details,
			Hints: []string{"run the minor version that took the snapshot, or the next one"},
		})
	case !known:
		a.warnOf(exit.Message{
			Msg: origin + ", and the version of the etcd here is unknown", Details: details,
			Hints: []string{"it must be " + fitting + "; set --etcd-version to have this checked"},
		})
	case have > minor:
		return refuse("cannot read newer data", "restore with "+fitting)
	case have+1 < minor:
		return refuse("cannot skip a minor version", "restore with "+fitting+", then upgrade")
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
	source := exit.Detail("snapshot", c.Source)
	disarm := []string{a.Commands.Etcdctl(a.Etcd.OwnClientURLs()) + " alarm disarm"}
	quota, set := a.Etcd.Quota()
	if c.Size >= quota {
		limit := fmt.Sprintf("%d bytes", quota)
		if !set {
			limit += " (etcd's default)"
		}
		a.warnOf(exit.Message{
			Msg:      "the snapshot exceeds quota-backend-bytes, so the new cluster will reject writes",
			Details:  []string{source, exit.Detail("database", fmt.Sprintf("%d bytes", c.Size)), exit.Detail("quota", limit)},
			Hints:    []string{fmt.Sprintf("set quota-backend-bytes to %d on every node, restart etcd, and run:", 2*c.Size)},
			Commands: disarm,
		})
	}
	if len(c.Alarms) == 0 {
		return
	}
	m := exit.Message{
		Msg:     "the snapshot contains an alarm (" + strings.Join(c.Alarms, ", ") + "), so the new cluster will reject writes",
		Details: []string{source}, Commands: disarm,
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
	case a.usesLocation():
		return a.stageFromLocation(ctx, out, choice.Snapshot)
	}
	return a.stageSnapshot(ctx, choice)
}

func (a *agent) peers() Peers {
	ask := func(ctx context.Context, plan barrier.Plan) (barrier.View, error) {
		b, err := barrier.New(barrier.Config{
			Start: barrier.Start{Plan: plan, State: barrier.Waiting}, TLS: a.peerTLS(), Clock: a.clock, Log: a.Log,
		})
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
	return a.replan()
}

// replan makes the plan again after its content has changed. The peers must then be asked again.
func (a *agent) replan() error {
	plan, err := a.planFor(*a.found)
	if err != nil {
		return err
	}
	a.plan, a.asked = plan, false
	if a.barrier != nil {
		a.barrier.Replan(barrierPlan(plan))
	}
	return nil
}

// stageSnapshot reads the snapshot into a staging directory beside the data. Peers get answers
// meanwhile, but none agrees to a plan whose snapshot is unknown.
func (a *agent) stageSnapshot(ctx context.Context, choice Choice) error {
	defer a.span("snapshot")()
	a.staging.Store(true)
	defer a.staging.Store(false)
	a.OnWait(progress.Wait{})
	s := choice.Snapshot
	pace := progress.NewPace()
	// A broken download is noticed after dbcopy.StallTime, and is then resumed.
	ctx, moved, end := a.whileProgressing(ctx, min(a.Timeout, 2*dbcopy.StallTime))
	defer end()
	open := s.Open
	s.Open = func(ctx context.Context) (io.ReadCloser, int64, time.Time, error) {
		r, size, modified, err := open(ctx)
		if p, isPacked := r.(packedStream); isPacked {
			r = watchedPacked{progress.Reader{ReadCloser: r, OnData: moved}, p}
		} else if _, isFile := r.(*backup.File); err == nil && !isFile { // a file may be cloned, and its reads are large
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
		return a.notStaged(ctx, s.Name, err, pace.Last())
	}
	staged.Rebirth = choice.Origin
	return a.useStaged(staged, pace.Elapsed())
}

// useStaged checks a snapshot that was read in the given time, and proposes it to the peers.
func (a *agent) useStaged(staged *seed.Staged, took time.Duration) (err error) {
	if err = a.checkSnapshotVersion(staged); err != nil {
		return err
	}
	a.warnOfReadOnly(&staged.Content)
	if taken, ok := snapshot.Taken(staged.Source); ok { // a copy of the file has a later time
		staged.Modified = taken
	}
	a.staged, a.chosen.obstacle = staged, nil
	a.reading += took
	a.updateBump()
	if err = a.reinspect(); err != nil { // the directory itself may be new
		return err
	}
	if !a.disk.Empty() {
		return a.reset()
	}
	if err = a.replan(); err != nil {
		return err
	}
	a.Log.Info("the snapshot was read: waiting until all members have the same one",
		zap.String("snapshot", staged.Source), zap.String("sha256", staged.SHA256), zap.String("file_sha256", staged.File),
		zap.Int64("bytes", staged.Size), zap.Int64("revision", staged.Revision), zap.String("version", staged.Version),
		zap.Duration("took", took.Round(time.Millisecond)))
	a.pause = 0
	return nil
}

// packedStream is a snapshot that is unpacked while it is read. See seed.Snapshot.
type packedStream interface{ FileSum() string }

type watchedPacked struct {
	progress.Reader
	packedStream
}

// nothingSeeded is the note of every error that ends a restore before its commit.
const nothingSeeded = "Nothing was seeded."

// notStaged handles an error in reading the snapshot. read describes how much was read.
func (a *agent) notStaged(ctx context.Context, name string, err error, read string) error {
	failed, known := errors.AsType[*seed.Error](err)
	switch {
	case ctx.Err() != nil && exit.Refusal(err) == nil && sleep.Expired(ctx):
		return &exit.Error{
			Status: exit.Write, Reason: "snapshot-unreadable", Msg: "no more data arrives from the snapshot " + name,
			Details: []string{exit.Detail("read", read), context.Cause(ctx).Error()}, Note: nothingSeeded,
			Hints: []string{"check the server or the network mount that holds the snapshot"},
		}
	case ctx.Err() != nil && exit.Refusal(err) == nil:
		return a.interrupted(context.Cause(ctx))
	case errors.Is(err, ErrChooseAgain):
		return a.chooseAgain(err)
	case changedMeanwhile(err):
		return a.reinspectAndReset()
	case known && failed.Kind == seed.Invalid:
		unusable := &exit.Error{Status: exit.Unusable, Reason: "snapshot-unusable", Msg: failed.Msg, Note: nothingSeeded, Err: failed.Err}
		if failed.Err != nil { // with a detail, the underlying error gets its own line
			unusable.Details = []string{exit.Detail("data directory", a.Etcd.DataDir)}
		}
		return unusable
	case exit.Refusal(err) != nil: // the error of the source
		refused := *exit.Refusal(err)
		refused.Note = cmp.Or(refused.Note, nothingSeeded)
		return &refused
	case known:
		return err
	default: // a disk or a network mount has failed
		return &exit.Error{
			Status: exit.Write, Reason: "snapshot-unreadable", Msg: "the snapshot could not be read to its end",
			Details: []string{exit.Detail("snapshot", name)}, Note: nothingSeeded, Err: err,
			Hints: []string{"check the disk or the network mount that holds it, or restore another copy"},
		}
	}
}
