// Package agent prepares a node's data directory, so that etcd starts from it as the right member.
//
// Init is one loop. It observes the directory, discovery and the peers, lets package decision choose
// a step, and performs that step. The steps of a new cluster are in bootstrap.go and restore.go, those
// for a directory with data in restart*.go, and those for a running cluster in join.go. The packages
// restore, restartcheck and join gather the evidence for them. Every step that seeds a directory or
// moves data is in this package.
package agent

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/boottime"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/diagnosis"
	"github.com/etcdinit/etcdinit/internal/start/join"
	"github.com/etcdinit/etcdinit/internal/start/restartcheck"
	"github.com/etcdinit/etcdinit/internal/start/restore"
	"github.com/etcdinit/etcdinit/internal/start/upgrade"
	"github.com/etcdinit/etcdinit/seed"
)

// agent is one run of Init. Its fields are what has been observed and done so far. Only the goroutine
// of the loop uses them, except for the atomic ones.
type agent struct {
	Config
	rule     decision.Rule // the rule that made the last decision
	warnings []string
	spans    []Span
	warned   map[string]bool // warnings that were already given

	waiting *lastWait
	since   map[string]progress.Row // by name: the last state of each peer, and when it entered it
	// lastSeen has, by member ID, why the run waited for a peer when that last answered.
	lastSeen map[string]diagnosis.Finding

	state    *seed.State                // the directory when it was last examined
	examined atomic.Pointer[seed.State] // a copy of state for the goroutines that answer peers
	verified *seed.State                // the last state that checkDisk has seen
	disk     decision.Disk              // the kind of directory that state describes
	released bool                       // this run has removed the pending marker
	seeded   bool                       // this run has written the seed

	// configuredList is etcd's list before the data, a running cluster or a snapshot has changed it.
	configuredList peerset.List

	found     *peerset.Set    // discovery's last complete answer with this node in it, or nil
	plan      *seed.Plan      // the seed that an empty directory would get, or that a pending one has
	stored    bool            // plan comes from the directory, not from discovery
	copyTried bool            // this run has tried to copy a database, or needs no copy
	staging   atomic.Bool     // the snapshot is being read
	unlimited context.Context // the run's context without --timeout, for downloads that make progress
	reading   time.Duration   // the time that downloads and bootWait took, and --timeout was not yet extended by
	withheld  atomic.Bool     // a peer was denied an answer, so the barrier must be opened again

	restart restartState
	restore restore.State
	members restoreMembers
	boot    bootWait
	caller  barrier.EtcdAnswer // an etcd that discovery lacks and that lists this node; the zero value if there is none
	own     ownCluster

	// watched is the finder of the watcher's goroutine. It is a copy, because the loop changes the list.
	watched atomic.Pointer[peerset.Finder]

	watcher       *peerset.Watcher // repeats discovery while the agent waits
	barrier       *barrier.Barrier // nil while peers get no answer
	callers       func(member, cluster string) []barrier.Caller
	dryAction     Action    // the result of a dry run
	dryWait       string    // what a dry run would wait for
	barrierOpened time.Time // when the barrier was opened
	caStamp       string    // identifies the peer CA file that the barrier has read
	view          barrier.View
	asked         bool          // view is from a round that began after the last step
	began         time.Duration // when that round began, since boot
	pause         time.Duration // the length of the last pause between rounds
	cluster       join.Tracker  // what a running cluster has reported
	changing      bool          // this run has begun to change that cluster's members
	graceRuns     bool          // the last wait was for --replace-after, and nothing was changed since
	addedSince    time.Duration // since when it lists this node as never started, or 0
	proof         barrier.Proof // for the message about a roster that cannot be completed
	locked        time.Time     // when this run first found the directory locked by another etcdinit
	// blocked is the error of the last attempt to listen for peers, or nil if that succeeded.
	blocked *barrier.ListenError
	checked bool // all output files were found writable
	// seedingErr is the last result of CheckSeeding, which is nil once it has passed.
	seedingErr error
}

// lastWait is the wait that was reported last. It is empty after a step.
type lastWait struct {
	sync.Mutex
	wait progress.Wait
}

// before returns a function that records each wait and then passes it to onWait, which may be nil.
func (l *lastWait) before(onWait func(progress.Wait)) func(progress.Wait) {
	return func(w progress.Wait) {
		l.Lock()
		defer l.Unlock()
		l.wait = w
		if onWait != nil {
			onWait(w)
		}
	}
}

func (l *lastWait) forget() {
	l.Lock()
	defer l.Unlock()
	l.wait = progress.Wait{}
}

// last returns what the agent waited for, and why.
func (l *lastWait) last() (what, why string) {
	l.Lock()
	defer l.Unlock()
	return l.wait.For, l.wait.Cause
}

func newAgent(cfg Config) *agent {
	last := &lastWait{}
	cfg.OnWait = last.before(cfg.OnWait)
	cfg.Log = warningsOnce(cfg.Log)
	cfg.Commands.Etcd = cfg.Etcd
	cfg.Commands.Exec = cfg.Handoff.Exec()
	if cfg.dir == nil {
		cfg.dir = thisDisk()
	}
	if cfg.clock == nil {
		cfg.clock = boottime.Now
	}
	return &agent{
		Config: cfg, unlimited: context.Background(), waiting: last,
		warned: make(map[string]bool), since: make(map[string]progress.Row), restore: restore.New(cfg.Restore),
		members: cfg.restoreMembers(), configuredList: cfg.Discovery.List,
	}
}

// minReplaceAfter is a --replace-after that may not outlast a late mount.
const minReplaceAfter = 10 * time.Second

// warnOfConfig warns of settings that not every etcd reads in the same way, or that may cost a disk.
func (a *agent) warnOfConfig() {
	for _, w := range a.Etcd.Warnings {
		a.warn(w)
	}
	if m, ok := upgrade.UntestedWarning(a.EtcdVersion); ok {
		a.warnOf(m)
	}
	if a.IfRunning == decision.Replace && a.ReplaceAfter < minReplaceAfter {
		a.warn("--replace-after " + a.ReplaceAfter.String() + ": a volume that is mounted a moment later can be taken for a lost disk")
	}
}

// Init prepares this node's data directory and writes the handoff. With dry, it decides but writes
// nothing.
func Init(ctx context.Context, cfg Config, dry bool) (_ *Result, err error) {
	cfg.dry = dry
	a := newAgent(cfg)
	a.warnOfConfig()
	if a.RestartCheck != decision.CheckOff {
		a.warnOfAll(restartcheck.Expiry(a.Etcd))
	}
	a.unlimited = ctx
	if a.RestartCheck != decision.CheckLocal && a.RestartCheck != decision.CheckOff && !a.recovers() {
		a.restart.roundTime = restartcheck.RoundTime
	}
	ctx, cancel := sleep.WithTimeout(ctx, a.Timeout)
	defer cancel()
	defer func() {
		err = a.close(err)
		err = explainDiscovery(err, a.finder(), a.facts())
		err = a.explainFailedWrite(err)
		err = a.facts().Attach(err, a.rule)
	}()
	for err = a.inspectFirst(); err != nil; err = a.inspectFirst() {
		if err = a.waitForLock(ctx, err); err != nil {
			return nil, err
		}
	}
	if err := a.enforceRefusals(ctx, func() error { return a.loop(ctx) }); err != nil {
		return nil, err
	}
	if err := a.requireListenAddr(); err != nil {
		return nil, err
	}
	return a.result()
}

// loop observes, decides and acts, until a step ends the run.
func (a *agent) loop(ctx context.Context) error {
	cancel := func() {}
	defer func() { cancel() }() //nolint:gocritic // extended may replace it
	for {
		ctx, cancel = a.extended(ctx, cancel) //nolint:fatcontext // Each context derives from a.unlimited, so they do not nest.
		if err := a.observe(ctx); err != nil {
			return err
		}
		a.watched.Store(a.finder())
		a.followBoot()
		out := decision.Decide(a.input(sleep.Expired(ctx)))
		a.reading += a.boot.timeoutChange(out, time.Now())
		done, err := a.step(ctx, out)
		switch {
		case seed.Locked(err):
			if err := a.waitForLock(ctx, err); err != nil {
				return err
			}
		case err != nil, done:
			return err
		default:
			a.locked = time.Time{}
		}
	}
}

// step performs a decision. Before the first step and before each write, it checks that all output
// files can be written.
func (a *agent) step(ctx context.Context, out decision.Outcome) (done bool, err error) {
	a.rule = out.Rule
	if out.Step != decision.StepRefuse && (!a.checked || out.Step.Writes()) {
		if err := a.checkWritable(out.Step); err != nil {
			return false, err
		}
		a.checked = true
	}
	return a.act(ctx, out)
}

// act does one step. It reports whether the run is done.
func (a *agent) act(ctx context.Context, out decision.Outcome) (done bool, err error) {
	if a.dry {
		return a.dryAct(ctx, out)
	}
	if sleep.Expired(ctx) && !a.outlastsTimeout(out.Step) {
		return true, a.tooLate(ctx, out.Step)
	}
	if out.Step != decision.StepWait && out.Step != decision.StepAskPeers {
		a.waiting.forget()
	}
	if out.Step == decision.StepWait || out.Step == decision.StepSetAside || out.Step.Writes() {
		a.graceRuns = out.Rule == decision.RuleGracePeriod || (out.Rule == decision.RuleRejoinWait && a.joins())
	}
	if startsCluster(out.Step) && a.heardUnlisted(ctx) {
		return false, nil
	}
	if err := a.checkObjectionsBefore(out); err != nil {
		return true, err
	}
	if paused, err := a.awaitListenAddr(ctx, out.Step); paused {
		return false, err
	}
	if out.Step.Writes() { // the run has made progress
		a.lastSeen = nil
	}
	switch out.Step {
	case decision.StepFind:
		return false, a.find(ctx)
	case decision.StepOpenBarrier:
		return false, a.openBarrier(ctx)
	case decision.StepProbe:
		return false, a.orInterrupted(ctx, a.probeOwn(ctx))
	case decision.StepAskPeers:
		return false, a.orInterrupted(ctx, a.askPeers(ctx))
	case decision.StepAwaitDiscovery:
		return false, a.orInterrupted(ctx, a.awaitDiscovery(ctx))
	case decision.StepWait:
		if out.Rule == decision.RuleRejoinWait {
			return false, a.orInterrupted(ctx, a.awaitRejoin(ctx))
		}
		if awaitsVolume(out) {
			return false, a.awaitVolume(out)
		}
		return false, a.wait(ctx, out)
	case decision.StepStage:
		return false, a.stage(ctx, out)
	case decision.StepPrepare:
		return false, a.holdingAnswers(a.prepare)
	case decision.StepCommit:
		return false, a.holdingAnswers(func() error { return a.commit(ctx) })
	case decision.StepSeedAlone:
		return false, a.seedAlone(ctx, out)
	case decision.StepRelease:
		return false, a.holdingAnswers(func() error { return a.release(out) })
	case decision.StepPoll:
		if changed, err := a.dropStaged(); changed {
			return false, err
		}
		return false, a.poll(ctx)
	case decision.StepAddLearner:
		return false, a.addLearner(ctx, out)
	case decision.StepCopy:
		return false, a.copyDatabase(ctx)
	case decision.StepRemoveLearner:
		return false, a.removeDeadLearner(ctx)
	case decision.StepSetAside:
		if a.disk != decision.DiskJoining {
			return false, a.setDataAside()
		}
		return false, a.setAside()
	case decision.StepGiveUp:
		return a.giveUp(ctx, out)
	case decision.StepRevoke:
		return true, a.holdingAnswers(func() error { return a.revoke(out) })
	case decision.StepKeep:
		return a.keep(ctx)
	case decision.StepRefuse:
		if sleep.Canceled(ctx) {
			return true, a.stopped(ctx)
		}
		return true, a.refusal(ctx, out)
	}
	return true, fmt.Errorf("no act for the step %q", out.Step)
}

// outlastsTimeout reports whether a step is performed after --timeout. That limit alone never stops a
// restart: its lookups then get no answer, and its waits end at once.
func (a *agent) outlastsTimeout(step decision.Step) bool {
	ends := step == decision.StepRefuse || step == decision.StepKeep || step == decision.StepRevoke
	return ends || step == decision.StepAskPeers || (a.restarts() && step != decision.StepSetAside)
}

// holdingAnswers runs a step that changes the directory. Peers that ask meanwhile get the
// state after the step.
func (a *agent) holdingAnswers(step func() error) error {
	if a.barrier == nil {
		return step()
	}
	return a.barrier.Act(step)
}

// input collects what the decision table needs to know.
func (a *agent) input(expired bool) decision.Input {
	in := decision.Input{
		Disk: a.disk, Discovered: a.restart.Discovered, Cached: a.restart.cachePause > 0,
		Asked: a.asked, View: a.view, Running: a.cluster.Running,
		Expired: expired, Unmarked: a.unmarkedDir() != "", Restoring: a.disk.Empty() && a.restore.Due(&a.view),
		Policy: decision.Policy{
			AskNobody: a.Quorum == QuorumNone, Without: a.Without, Existing: a.mustNotBootstrap(), IfRunning: a.IfRunning,
			FromInitialCluster: a.Discovery.FromInitialCluster(),
			CustomBootstrap:    a.Restore != nil || a.MissedRestore != nil || a.EnableAuth,
		},
	}
	if !a.seeded && (a.disk != decision.DiskRemoved || a.joins()) {
		in.Restart = a.peersVerdict()
	}
	in.SnapshotFirst = a.snapshotFirst()
	in.JustBooted = a.boot.holds
	in.OtherData = len(a.dataBesideRestore()) > 0
	in.Cluster = a.own.Basis
	in.UnlistedCaller = a.caller.Kind == barrier.Etcd
	in.AddedForASecond = a.addedSince > 0 && a.began-a.addedSince >= time.Second
	in.OwnChange = a.changing || (a.state != nil && a.state.Removal != nil)
	in.Running.Invited = a.cluster.Invited
	if r := a.unfinishedRemoval(); r != nil && r.Invited {
		in.Running.Invited = true // a run that was killed had taken the learner over
	}
	if a.plan != nil {
		in.Members = len(a.plan.Members)
		if !a.asked {
			in.View.Plan = barrierPlan(a.plan)
		}
	}
	return in
}

// close frees what the run holds.
func (a *agent) close(err error) error {
	if a.watcher != nil {
		a.watcher.Stop()
	}
	a.cluster.Close()
	if a.barrier == nil {
		return err
	}
	if cerr := a.barrier.Close(); err == nil && cerr != nil {
		return fmt.Errorf("free the listen addresses: %w", cerr)
	}
	return err
}

// warn gives a warning that needs no details.
func (a *agent) warn(cause string) { a.warnOf(exit.Message{Msg: cause}) }

// warnOf gives a warning once, in the log and in the report.
func (a *agent) warnOf(m exit.Message) {
	text := m.String()
	if a.warned[text] {
		return
	}
	a.warned[text] = true
	m.Warn(a.Log)
	a.warnings = append(a.warnings, text)
}

// warnOfAll gives each of the warnings once.
func (a *agent) warnOfAll(warnings []exit.Message) {
	for _, m := range warnings {
		a.warnOf(m)
	}
}

// span measures a step: defer a.span("discover")().
func (a *agent) span(step string) func() {
	start := time.Now()
	return func() { a.endSpan(step, start) }
}

func (a *agent) endSpan(step string, start time.Time) {
	a.spans = append(a.spans, Span{Step: step, Start: start, Ms: float64(time.Since(start).Microseconds()) / 1000})
}

// settings returns the error for a wrong flag or a wrong configuration.
func settings(reason exit.Reason, msg string, err error) error {
	return &exit.Error{Status: exit.Config, Reason: reason, Msg: msg, Err: err}
}

// dryAct replaces act in a dry run. It performs the steps that write nothing, and reports the others.
func (a *agent) dryAct(ctx context.Context, out decision.Outcome) (done bool, err error) {
	if err := a.checkObjectionsBefore(out); err != nil {
		return true, err
	}
	switch out.Step {
	case decision.StepFind:
		return false, a.find(ctx)
	case decision.StepOpenBarrier:
		return false, a.openBarrier(ctx)
	case decision.StepProbe:
		return false, a.orInterrupted(ctx, a.probeOwn(ctx))
	case decision.StepAskPeers:
		return false, a.orInterrupted(ctx, a.askPeers(ctx))
	case decision.StepWait, decision.StepAwaitDiscovery:
		a.dryAction = WouldWait
		a.dryWait = a.restart.round.obstacle
		if out.Rule != decision.RuleRejoinWait {
			a.dryWait = a.facts().Why(out)
		}
	case decision.StepPoll:
		return false, a.poll(ctx)
	case decision.StepStage, decision.StepPrepare, decision.StepCommit, decision.StepSeedAlone, decision.StepAddLearner,
		decision.StepSetAside, decision.StepRemoveLearner, decision.StepCopy:
		a.dryAction = WouldSeed
		if out.Rule == decision.RuleSnapshotFirst && a.listSettings().Size != len(a.Discovery.List) {
			a.warn("a dry run does not read the snapshot, which may name other members than initial-cluster does")
		}
	case decision.StepRelease, decision.StepKeep:
		a.dryAction = WouldKeep
	case decision.StepRevoke, decision.StepRefuse, decision.StepGiveUp:
		return true, a.refusal(ctx, out)
	}
	return true, nil
}
