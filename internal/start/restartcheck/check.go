// Package restartcheck gathers the evidence on whether etcd may open a directory with data: from the
// disk, from discovery and from the peers. Package restart weighs the peers' answers, and the decision
// table acts on the result. The only write is the note of a refusal. docs/design/restart.md has the rules.
package restartcheck

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/diagnosis"
	"github.com/etcdinit/etcdinit/seed"
)

// Check is what a run has learned about its data. A method that a signal interrupts returns the cause
// of its context.
type Check struct {
	// RoundTime limits a round of the peers. With 0, they are not asked.
	RoundTime time.Duration
	// Discovered is how discovery's answer relates to the data.
	Discovered decision.Discovered
	// Mismatch is the refusal with DiscoveredOther, and discovery's error with DiscoveredNobody.
	Mismatch error
	// WithoutDNS is set if discovery had no usable answer.
	WithoutDNS bool

	// missingUntil is when cached DNS answers that omit this node expire. It is zero before the first wait.
	missingUntil time.Time
	cached       time.Duration    // the pause before such answers are asked for again; 0 if they are final
	lastLookup   []discovery.Peer // the last answer of discovery, even an incomplete one
	peers        peerRound
}

// Node describes the node and its directory for one call.
type Node struct {
	Etcd         *etcdconf.Config
	EtcdVersion  string // "" if unknown
	Mode         decision.RestartCheck
	IfRunning    decision.IfRunning
	ReplaceAfter time.Duration
	Joins        bool  // an empty disk would join the running cluster
	SeedingErr   error // why it could not do so now
	Dry          bool  // the run writes nothing, and does not wait for DNS to be corrected

	State *seed.State
	Disk  decision.Disk
	Dir   seed.Spec
	Facts *diagnosis.Facts // its Plan has the stored members, unless this member was removed
	// Found is the last complete answer of discovery, or nil. A lookup replaces it.
	Found *peerset.Set

	Finder *peerset.Finder
	Prober barrier.Prober
	// Ask probes the members of a plan once, at the addresses of the given peers.
	Ask       func(context.Context, *seed.Plan, []discovery.Peer) (barrier.View, error)
	Unchanged func() bool // the directory still matches State
	Clock     func() time.Duration
	Sleep     func(context.Context, time.Duration, progress.Wait) error
	Span      func(step string) (end func())
	Warn      func(exit.Message)
	// WarnInstead reports an error that counts as no answer.
	WarnInstead func(what string, err error)
	Log         *zap.Logger
}

// run is one call of a Check.
type run struct {
	*Check
	*Node
}

// Cached reports whether an answer without this node may come from a cache, and there is time to ask again.
func (c *Check) Cached() bool { return c.cached > 0 }

// pause waits, and then makes discovery and the peers due again. At --timeout the last results stand.
func (c *Check) pause(ctx context.Context, n *Node, d time.Duration, w progress.Wait) error {
	switch {
	case n.Sleep(ctx, d, w) == nil:
		c.Discovered, c.peers.stale = decision.DiscoveredUnasked, true
	case !sleep.Expired(ctx):
		return context.Cause(ctx)
	}
	return nil
}
