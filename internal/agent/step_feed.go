package agent

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/seed"
)

// feed reads a follower's database and puts it into the seed, so that the leader sends only
// what came after it. If anything goes wrong, the seed stays as it is, one line says why, and
// the leader sends everything. Only a disk without room for the database is refused: it would
// not have room for the leader's either.
func (a *agent) feed(ctx context.Context) error {
	if !a.mayAct() {
		return nil
	}
	defer a.span("feed")()
	a.fed = true
	began := time.Now()
	reading, moved, end := a.unhurried(ctx, 2*stallTime) // the reader notices a stall itself; the rest is for the last sync
	defer end()
	giver, err := a.readSomeDatabase(reading, moved)
	a.reading = time.Since(began)
	if _, uerr := seed.Unstage(a.Etcd.DataDir, a.Etcd.WALDir); uerr != nil {
		a.Log.Debug("the copy is still there", zap.Error(uerr))
	}
	switch {
	case err == nil:
		a.Log.Info("fed: the database came from another member", zap.String("from", giver.ID.String()), zap.String("at", giver.Endpoint),
			zap.Int64("bytes", giver.Status.DBSize), zap.Duration("took", time.Since(began).Round(time.Millisecond)))
	case sleep.Canceled(reading):
		return a.stopped(reading)
	case isSeedError(err, seed.Write):
		return err
	case changedMeanwhile(err):
	default:
		a.Log.Info("not fed: the leader sends the whole database", zap.String("why", err.Error()))
	}
	return a.reinspect()
}

// readSomeDatabase chooses a member and reads its database; if that breaks off or is damaged,
// it reads another member's. It returns when the seed has the database. It calls moved whenever data arrive.
func (a *agent) readSomeDatabase(ctx context.Context, moved func()) (Giver, error) {
	switch {
	case a.NoFeed:
		return Giver{}, NoGiverError("--feed=off")
	case a.Etcd.WALDir != "":
		return Giver{}, NoGiverError("with a separate wal-dir, a seed cannot be replaced in one step")
	}
	givers, need := a.givers(ctx)
	var failed error
	for range feedTries {
		giver, err := chooseGiver(givers, a.EtcdVersion)
		if err != nil {
			return giver, cmp.Or(failed, err)
		}
		if err = a.readDatabaseOf(ctx, giver, need, moved); err == nil || !othersMayDoBetter(ctx, err) {
			return giver, err
		}
		failed = err
		a.Log.Warn("a member's database was not usable and is deleted: asking another member", zap.String("from", giver.ID.String()), zap.String("at", giver.Endpoint), zap.Error(err))
		givers = slices.DeleteFunc(givers, func(g Giver) bool { return g.ID == giver.ID })
	}
	return Giver{}, failed
}

// othersMayDoBetter reports whether only that member was the problem, so that another one may
// do better.
func othersMayDoBetter(ctx context.Context, err error) bool {
	if _, none := errors.AsType[NoGiverError](err); none || ctx.Err() != nil || exit.Refusal(err) != nil || errors.Is(err, errors.ErrUnsupported) {
		return false
	}
	e, ok := errors.AsType[*seed.Error](err)
	return !ok || e.Kind == seed.Invalid
}

// givers asks each voter at each of its client URLs. need is the last entry that any of them
// knows as committed: a database that has it also has this member.
func (a *agent) givers(ctx context.Context) (givers []Giver, need uint64) {
	for _, m := range a.cluster.list.Voters() {
		for _, endpoint := range m.ClientURLs {
			// localhost or a load balancer may lead to another member
			if s, err := a.cluster.link.Status(ctx, endpoint); err == nil && s.MemberID == m.ID {
				givers, need = append(givers, Giver{m.ID, endpoint, s}), max(need, s.Committed)
				break
			}
		}
	}
	return givers, need
}

// readDatabaseOf reads one member's database into the seed.
func (a *agent) readDatabaseOf(ctx context.Context, giver Giver, need uint64, moved func()) error {
	link, err := a.Admit([]string{giver.Endpoint}, a.watcher.addrs.dial)
	if err != nil {
		return err
	}
	defer link.Close()
	spec := a.dirSpec()
	r := reader{link: link, giver: giver, spec: spec, log: a.Log, tell: func(w progress.Wait) { a.tellWait(ctx, progress.Interval, w) }, moved: moved, over: true, need: need}
	for range feedTries {
		var staged *seed.Staged
		if staged, err = r.read(ctx); err != nil {
			return err
		}
		var plan *seed.Plan
		if plan, err = a.fedPlan(spec, staged); err == nil {
			return plan.Replace(ctx, a.Log)
		}
		if !changedMeanwhile(err) { // otherwise it does not have this member yet; a later copy will
			return err
		}
		err = errors.New(err.Error()) // this directory has not changed
		if cause := a.sleep(ctx, minRecheck, progress.Wait{For: "a member that knows this one", Cause: err.Error()}); cause != nil {
			return cause
		}
	}
	return err
}

// fedPlan is the plan of the seed that is here, plus the database that was read.
func (a *agent) fedPlan(spec seed.Spec, staged *seed.Staged) (*seed.Plan, error) {
	r := a.state.Record
	plan, err := seed.NewJoiner(spec, seed.Joined{ClusterID: r.ClusterID, Members: r.Members, Self: seed.Member{
		ID: r.MemberID, Name: r.Name, PeerURLs: r.PeerURLs, ClientURLs: r.ClientURLs, IsLearner: true,
	}})
	if err != nil {
		return nil, err
	}
	return plan.Fed(staged)
}
