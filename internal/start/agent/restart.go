package agent

import (
	"context"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/panics"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/restartcheck"
	"github.com/etcdinit/etcdinit/internal/start/verdict"
	"github.com/etcdinit/etcdinit/seed"
)

// checkRestart runs one step of the restart check.
func (a *agent) checkRestart(ctx context.Context, step func(context.Context, *restartcheck.Node) error) error {
	n := &restartcheck.Node{
		Etcd: a.Etcd, EtcdVersion: a.EtcdVersion, Mode: a.RestartCheck, IfRunning: a.IfRunning, ReplaceAfter: a.ReplaceAfter,
		Joins: a.joins(), SeedingErr: a.seedingErr, Dry: a.dry,
		State: a.state, Disk: a.disk, Dir: a.dirSpec(), Facts: a.facts(), Found: a.found,
		Finder: a.finder(), Prober: barrier.Prober{TLS: a.peerTLS(a.EtcdVersion), Dial: a.dial, Log: a.Log}, Ask: a.askOrWarn,
		Unchanged: a.unchanged, Clock: a.clock, Sleep: a.sleep, Span: a.span, Warn: a.warnOf, WarnInstead: a.warnInstead, Log: a.Log,
	}
	err := step(ctx, n)
	if a.found = n.Found; err != nil && sleep.Canceled(ctx) {
		return a.interrupted(err)
	}
	return err
}

// checkDisk runs the checks of a restart that need no peer. Damage changes the state of the directory,
// so that the decision table refuses it. An etcd that does not fit the data is an error.
func (a *agent) checkDisk() error {
	hasRun := a.disk == decision.DiskOurs || a.disk == decision.DiskUsed
	if !hasRun || a.RestartCheck == decision.CheckOff || a.verified == a.state {
		return nil
	}
	defer a.span("check")()
	state, err := a.dir.check(a.state, seed.CheckOptions{EtcdVersion: a.EtcdVersion})
	if err != nil {
		return err
	}
	a.setState(state)
	if a.verified = state; state.Kind != seed.Valid {
		return nil
	}
	return restartcheck.CheckEtcd(a.Etcd, a.EtcdVersion, state, a.warnOf)
}

// probeOwn asks which process answers at this member's own URL. Discovery does not list this node, so
// its disk may be a copy.
func (a *agent) probeOwn(ctx context.Context, n *restartcheck.Node) (err error) {
	if a.view, err = a.askOrWarn(ctx, a.plan, a.found.Peers); err == nil {
		a.asked = true
		a.restart.NoteUnlisted(ctx, n)
	}
	return err
}

// askOrWarn is askOnce. In a restart, a failure counts as no answer.
func (a *agent) askOrWarn(ctx context.Context, plan *seed.Plan, peers []discovery.Peer) (view barrier.View, err error) {
	err = panics.Catch(func() error {
		view, err = a.askOnce(ctx, plan, peers)
		return err
	})
	if a.tolerates(err) {
		a.warnInstead("cannot ask the peers", err)
		return barrier.View{}, nil
	}
	return view, err
}

// setDataAside moves data aside that can never run again. The loop continues with an empty directory.
func (a *agent) setDataAside() error {
	a.OnWait(progress.Wait{})
	member := a.state.MemberID
	aside, err := seed.SetAside(a.state)
	if err != nil && !changedMeanwhile(err) {
		return err
	}
	if err == nil {
		m := exit.Message{Msg: "member " + member.String() + " was removed, so its data was moved aside and this node joins again"}
		if a.restart.Verdict(a.state).Verdict == verdict.RolledBack {
			m.Msg = "the volume was rolled back, so its seed was moved aside and the disk counts as lost"
		}
		for _, path := range aside {
			m.Details = append(m.Details, exit.Detail("moved to", path))
		}
		a.warnOf(m)
	}
	a.checked = false
	return a.reinspectAndReset()
}

// Check compares a valid directory with discovery, as a restart does, and with the running
// members, and writes nothing. It returns the warnings. A seed that is not released is no error.
func Check(ctx context.Context, node Node, state *seed.State) ([]string, error) {
	a := newAgent(Config{Node: node, dry: true})
	a.unlimited, a.restart.RoundTime = ctx, barrier.RoundTime
	ctx, cancel := sleep.WithTimeout(ctx, a.Timeout)
	defer cancel()
	a.warnOfConfig()
	defer func() { _ = a.close(nil) }() // only a goroutine was started
	a.setState(state)
	for {
		out := decision.Decide(a.input(sleep.Expired(ctx)))
		if out.Step == decision.StepOpenBarrier {
			return a.warnings, nil
		}
		if out.Rule == decision.RuleRejoinWait { // a start would wait
			return a.warnings, a.refusal(ctx, out)
		}
		if done, err := a.act(ctx, out); done || err != nil {
			return a.warnings, err
		}
	}
}
