package restartcheck

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/verdict"
	"github.com/etcdinit/etcdinit/seed"
)

// rejoinPause is the longest time between two checks while a removed member waits to join again.
const rejoinPause = 2 * time.Second

// findRemoved asks discovery whether it still lists the member of a removed disk at this node.
func (r run) findRemoved(ctx context.Context) {
	r.Discovered = decision.DiscoveredNothing
	provider, err := r.open()
	if err != nil {
		return
	}
	found, err := r.lookUpStored(ctx, provider, true)
	switch urls := r.storedURLs(); {
	case isNotSelf(found, err):
		r.Discovered = decision.DiscoveredNobody
	case err != nil:
		r.Log.Debug("discovery has no complete answer", zap.Error(err))
	case len(urls) > 0 && !hosturl.Share(urls, found.Peer().PeerURLs):
		r.Discovered = decision.DiscoveredOther
	default:
		r.Found, r.Discovered = &found, decision.DiscoveredSelf
	}
}

// mayRejoin checks the preconditions for moving the data aside. The obstacle is the first one that is
// not met, or "" if --if-running does not ask for a rejoin.
func (r run) mayRejoin() (_ decision.Rejoin, obstacle string) {
	c := &r.peers
	removed := c.result.Verdict == verdict.Removed
	switch {
	case removed && c.result.Proof == verdict.Unconfirmed:
		return decision.RejoinLater, "no majority of the stored voters has confirmed the removal"
	case !r.Joins, !removed && (c.result.Verdict != verdict.RolledBack || r.IfRunning != decision.Replace):
		return decision.RejoinNever, ""
	case removed && c.result.Proof == verdict.Unprovable:
		return decision.RejoinNever, "the other voter alone is no majority, and may have been started with --force-new-cluster"
	case removed && neverVoted(r.State) && lastAsideNeverVoted(r.State):
		return decision.RejoinNever, "it was removed as a learner for the second time, perhaps because its data differed from that of the voters"
	case r.Discovered == decision.DiscoveredNothing && removed:
		return decision.RejoinLater, "discovery has no complete answer"
	case r.Discovered != decision.DiscoveredSelf:
		return decision.RejoinNever, "discovery does not list this member at this node"
	case !slices.ContainsFunc(c.result.Witnesses, func(p verdict.Peer) bool { return p.Discovered }):
		// An empty disk would not find the cluster, and might bootstrap another one.
		if removed {
			return decision.RejoinLater, "no discovered member of the cluster has confirmed the removal"
		}
		return decision.RejoinNever, "discovery lists no running member of the cluster"
	}
	if r.SeedingErr != nil {
		return decision.RejoinLater, r.SeedingErr.Error()
	}
	spec := r.Dir
	spec.Room = r.State.DBSize
	if err := seed.Ready(&seed.State{Kind: seed.Empty, DataDir: r.State.DataDir, WALDir: r.State.WALDir}, spec); err != nil {
		return decision.RejoinNever, err.Error()
	}
	switch {
	case removed && !c.result.Quorum:
		return decision.RejoinLater, "no quorum of the voters has confirmed the removal"
	case removed && r.graceLeft() > 0:
		return decision.RejoinLater, "--replace-after " + r.ReplaceAfter.String() + " has not passed, and the removal may be planned"
	}
	return decision.RejoinNow, ""
}

// neverVoted reports whether a member may have been a learner all the time. promote removes a learner
// whose data differs (status 45), and cannot leave a note, because it usually has the directory read-only.
func neverVoted(s *seed.State) bool {
	if s.Self != nil {
		return s.Self.IsLearner
	}
	if s.Record == nil || s.Record.Kind != seed.RecordJoin {
		return false
	}
	voter, err := seed.WasVoter(s)
	return err != nil || !voter
}

// lastAsideNeverVoted reports whether this node's previous member was a learner that was removed, too.
// Joining again would then repeat without end, and fill the volume with copies.
func lastAsideNeverVoted(s *seed.State) bool {
	last := seed.LastSetAside(s)
	return last != nil && last.ClusterID == s.ClusterID && neverVoted(last)
}

// graceLeft is how long a removed member still waits before it joins again.
func (r run) graceLeft() time.Duration {
	return r.ReplaceAfter - (r.Clock() - r.peers.removedSince)
}

// AwaitRejoin waits a moment. After that, discovery and the peers are due again.
func (c *Check) AwaitRejoin(ctx context.Context, n *Node) error {
	pause := rejoinPause
	if left := (run{c, n}).graceLeft(); left > 0 {
		pause = min(pause, left)
	}
	wait := progress.Wait{For: "this removed member to join again", Cause: c.peers.obstacle}
	if c.peers.result.Proof == verdict.Unconfirmed {
		wait.For = "the other members to confirm or deny the removal"
		n.Warn(exit.Describe(n.Facts.RejoinPending(c.peers.result, c.peers.obstacle, n.Joins)))
	}
	return c.pause(ctx, n, pause, wait)
}
