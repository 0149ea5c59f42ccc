package agent

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/peerset"
	"github.com/etcdinit/etcdinit/internal/repair"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/seed"
)

// find asks discovery: until the answer is complete if a plan is needed, or only briefly if
// the directory already names its member.
func (a *agent) find(ctx context.Context) error {
	if a.disk.Empty() {
		return a.findPlan(ctx)
	}
	return a.findContradiction(ctx)
}

// findPlan finds the peers and makes the plan for this member's directory.
func (a *agent) findPlan(ctx context.Context) error {
	provider, err := a.finder().Open()
	if err != nil {
		return err
	}
	start := time.Now()
	found, err := a.finder().AwaitSelf(ctx, provider)
	a.endSpan("discover", start)
	if err != nil && sleep.Canceled(ctx) {
		return a.interrupted(err)
	}
	if err != nil {
		return err
	}
	plan, err := a.planFor(found)
	if err != nil {
		return err
	}
	a.found, a.plan, a.stored = &found, plan, false
	a.adviseOn(found, plan)
	a.checkOwnCert()
	return nil
}

// findContradiction briefly asks discovery whether the data belong to this node. No answer or
// a partial answer is no contradiction: a restart never depends on DNS. A different entry is
// final only if it is still there after the records' TTL, because caches may have the old
// addresses, or at the deadline. Until then the records are asked again and again.
func (a *agent) findContradiction(ctx context.Context) error {
	provider, err := a.finder().Open()
	if err != nil {
		return err
	}
	a.plan = a.planOf(a.state)
	before := a.other
	a.stored, a.other = true, nil
	a.otherTokenUsed()
	// Other members may be waiting for a pending seed, so this does not wait.
	patient := a.disk == decision.DiskOurs
	var final time.Time // when a mismatch becomes final; zero: none seen yet
	for {
		found, err := a.findOnce(ctx, provider, patient)
		switch {
		case sleep.Canceled(ctx):
			return a.interrupted(context.Cause(ctx))
		case err != nil && ctx.Err() != nil && a.other != nil:
			a.records = decision.RecordsOther
			return nil // the last look was cut off: what was seen before it stands
		case err != nil:
			a.other = nil
			a.noContradiction(found, err)
			if !a.missing.IsZero() && a.records == decision.RecordsSilent { // what was seen before this look stands
				a.records, a.other = decision.RecordsNobody, before
			}
			if words := a.facts().WrongScheme(); words != "" {
				a.warn(words + " unless the cluster has a new URL for it")
			}
			return nil
		}
		plan, err := seed.New(a.spec(found))
		if err != nil { // a restart never depends on discovery
			a.records, a.other = decision.RecordsSilent, nil
			a.warn("the data that are here are kept, and not compared with discovery: " + err.Error())
			return nil
		}
		c := a.state.Compare(plan)
		if c.SameMember {
			a.found, a.records, a.other = &found, decision.RecordsMine, nil
			a.warnOfDifferences(c, plan)
			return nil
		}
		running, moved := a.listing(ctx, found, plan)
		if moved {
			a.found, a.records, a.other = &found, decision.RecordsMine, nil
			a.Log.Info("this member's peer URL was changed in the running cluster while it was down", zap.Strings("peer_urls", plan.Self.PeerURLs))
			return nil
		}
		if a.listedElsewhere(c, found) {
			a.found, a.records, a.other = &found, decision.RecordsMine, nil
			a.warn(fmt.Sprintf("the data that are here have this member's peer URL %s, which is %s now; tell the cluster when it runs: %s",
				strings.Join(c.StoredSelf.PeerURLs, ","), strings.Join(plan.Self.PeerURLs, ","), repair.Update(a.Commands.Etcdctl(a.Etcd.OwnClientURLs()), a.state.MemberID.String(), plan.Self.PeerURLs)))
			return nil
		}
		d := a.doubt(c, plan, found, running)
		a.other = d.refusal
		now := time.Now()
		if final.IsZero() {
			final = now.Add(max(d.lasts, minRecheck))
			a.Log.Info("the data that are here may be another member's, or its URL has changed: asking again", zap.String("seen", d.wait.Cause), zap.Duration("for_at_most", d.lasts))
		}
		if d.lasts > 0 && now.Before(final) {
			next := discovery.BeforeDeadline(ctx, min(peerset.RecheckAfter(d.lasts), max(final.Sub(now), minRecheck)))
			err := a.sleep(ctx, next, d.wait)
			if err != nil && !errors.Is(err, context.DeadlineExceeded) {
				return a.interrupted(err)
			}
			if err == nil {
				continue
			}
		}
		a.records = decision.RecordsOther
		return nil
	}
}

// findOnce is a brief lookup, for a directory that names its member already.
func (a *agent) findOnce(ctx context.Context, provider discovery.Provider, patient bool) (peerset.Set, error) {
	defer a.span("discover")()
	return a.finder().Quick(ctx, provider, patient)
}

// finder asks discovery for this node. The watcher's goroutine uses it, too.
func (a *agent) finder() *peerset.Finder {
	state := a.examined.Load()
	return &peerset.Finder{Options: a.Discovery, Etcd: a.Etcd, HasData: state != nil && state.Kind != seed.Empty, Log: a.Log, OnWait: a.OnWait}
}

// Discover returns the peers, and which of them this node is. See peerset.Finder.Discover.
func Discover(ctx context.Context, node Node, waitForSelf bool) (*peerset.Set, error) {
	a := newAgent(Config{Node: node})
	ctx, cancel := sleep.WithTimeout(ctx, a.Timeout)
	defer cancel()
	found, err := a.finder().Discover(ctx, waitForSelf)
	if err != nil && waitForSelf && sleep.Canceled(ctx) {
		err = a.interrupted(err)
	}
	return found, a.explainDiscovery(err)
}
