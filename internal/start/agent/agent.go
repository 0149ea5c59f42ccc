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
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/boottime"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/diagnosis"
	"github.com/etcdinit/etcdinit/internal/start/join"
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

	state        *seed.State                // the directory when it was last examined
	examined     atomic.Pointer[seed.State] // a copy of state for the goroutines that answer peers
	checkedState *seed.State                // the last state that checkDisk has seen
	disk         decision.Disk              // the kind of directory that state describes
	released     bool                       // this run has removed the pending marker
	seeded       bool                       // this run has written the seed

	list          memberList
	listenAddr    netip.Addr // for --listen-self; invalid until it is found
	listens       bool       // the run opens the peer port, and waits for discovery to correct itself
	seedingPassed bool

	found     *peerset.Set    // discovery's last complete answer with this node in it, or nil
	plan      *seed.Plan      // the seed that an empty directory would get, or that a pending one has
	stored    bool            // plan comes from the directory, not from discovery
	copyTried bool            // this run has tried to copy a database, or needs no copy
	staging   atomic.Bool     // the snapshot is being read
	unlimited context.Context // the run's context without --timeout, for downloads that make progress
	reading   time.Duration   // the time that downloads and bootWait took, and --timeout was not yet extended by
	withheld  atomic.Bool     // a peer was denied an answer, so the barrier must be opened again

	restart     restartState
	restore     restore.State
	restoreList restoreMembers
	boot        bootWait
	caller      barrier.EtcdAnswer // an etcd that discovery lacks and that lists this node; the zero value if there is none
	own         ownCluster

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
	tracker       join.Tracker  // what a running cluster has reported
	changing      bool          // this run has begun to change that cluster's members
	graceRuns     bool          // the last wait was for --replace-after, and nothing was changed since
	addedSince    time.Duration // since when it lists this node as never started, or 0
	proof         barrier.Proof // for the message about a roster that cannot be completed
	locked        time.Time     // when this run first found the directory locked by another etcdinit
	// blocked is the error of the last attempt to listen for peers, or nil if that succeeded.
	blocked         *barrier.ListenError
	outputsWritable bool // all output files were found writable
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
	return agentWith(cfg, last)
}

// agentWith returns the state at the start of a run with complete settings.
func agentWith(cfg Config, last *lastWait) *agent {
	return &agent{
		Config: cfg, unlimited: context.Background(), waiting: last,
		warned: make(map[string]bool), since: make(map[string]progress.Row), restore: restore.New(cfg.Restore),
		restoreList: cfg.restoreMembers(), list: memberList{entries: cfg.Discovery.List, self: cfg.Discovery.SelfName},
		listens: !cfg.dry,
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

// close frees what the run holds.
func (a *agent) close(err error) error {
	if a.watcher != nil {
		a.watcher.Stop()
	}
	a.tracker.Close()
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
