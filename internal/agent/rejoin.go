package agent

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/internal/restart"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/seed"
)

// rejoinPause is the longest time between two checks while a removed member waits to join again.
const rejoinPause = 2 * time.Second

// joins reports whether this node would join a running cluster if its directory were empty.
func (a *agent) joins() bool {
	return (a.IfRunning == decision.Join || a.IfRunning == decision.Replace) && a.Quorum != QuorumNone
}

// findRemoved asks discovery whether it still lists the member of a removed disk at this node.
func (a *agent) findRemoved(ctx context.Context) {
	a.discovered = decision.DiscoveredNothing
	provider, err := a.finder().Open()
	if err != nil {
		return
	}
	found, err := a.lookUpStored(ctx, provider, true)
	switch urls := a.storedURLs(); {
	case isNotSelf(found, err):
		a.discovered = decision.DiscoveredNobody
	case err != nil:
		a.Log.Debug("discovery has no complete answer", zap.Error(err))
	case len(urls) > 0 && !barrier.ShareURL(urls, found.Peer().PeerURLs):
		a.discovered = decision.DiscoveredOther
	default:
		a.found, a.discovered = &found, decision.DiscoveredSelf
	}
}

// mayRejoin checks the preconditions for moving the data aside. The obstacle is the first one that is
// not met, or "" if --if-running does not ask for a rejoin.
func (a *agent) mayRejoin() (_ decision.Rejoin, obstacle string) {
	c := &a.peerCheck
	removed := c.result.Verdict == restart.Removed
	switch {
	case removed && c.result.Proof == restart.Unconfirmed && (a.joins() || !a.dry):
		return decision.RejoinLater, "no majority of the stored voters has confirmed the removal"
	case !a.joins(), !removed && (c.result.Verdict != restart.RolledBack || a.IfRunning != decision.Replace):
		return decision.RejoinNever, ""
	case removed && c.result.Proof == restart.Unprovable:
		return decision.RejoinNever, "the other voter alone is no majority, and may have been started with --force-new-cluster"
	case removed && neverVoted(a.state) && lastAsideNeverVoted(a.state):
		return decision.RejoinNever, "it was removed as a learner for the second time, perhaps because its data differed from that of the voters"
	case a.discovered == decision.DiscoveredNothing && removed:
		return decision.RejoinLater, "discovery has no complete answer"
	case a.discovered != decision.DiscoveredSelf:
		return decision.RejoinNever, "discovery does not list this member at this node"
	case !slices.ContainsFunc(c.result.Witnesses, func(p restart.Peer) bool { return p.Discovered }):
		// An empty disk would not find the cluster, and might bootstrap another one.
		if removed {
			return decision.RejoinLater, "no discovered member of the cluster has confirmed the removal"
		}
		return decision.RejoinNever, "discovery lists no running member of the cluster"
	}
	if a.seedingErr != nil {
		return decision.RejoinLater, a.seedingErr.Error()
	}
	spec := a.dirSpec()
	spec.Room = a.state.DBSize
	if err := seed.Ready(&seed.State{Kind: seed.Empty, DataDir: a.state.DataDir, WALDir: a.state.WALDir}, spec); err != nil {
		return decision.RejoinNever, err.Error()
	}
	switch {
	case removed && !c.result.Quorum:
		return decision.RejoinLater, "no quorum of the voters has confirmed the removal"
	case removed && a.graceLeft() > 0:
		return decision.RejoinLater, "--replace-after " + a.ReplaceAfter.String() + " has not passed, and the removal may be planned"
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
func (a *agent) graceLeft() time.Duration {
	return a.ReplaceAfter - (a.clock() - a.peerCheck.removedSince)
}

// awaitRejoin waits a moment. Then the loop asks discovery and the peers again.
func (a *agent) awaitRejoin(ctx context.Context) error {
	pause := rejoinPause
	if left := a.graceLeft(); left > 0 {
		pause = min(pause, left)
	}
	wait := progress.Wait{For: "this removed member to join again", Cause: a.peerCheck.obstacle}
	if a.peerCheck.result.Proof == restart.Unconfirmed {
		wait.For = "the other members to confirm or deny the removal"
		a.warnOf(exit.Describe(a.facts().RejoinPending(a.peerCheck.result, a.peerCheck.obstacle, a.joins())))
	}
	switch {
	case a.sleep(ctx, pause, wait) == nil:
		a.discovered, a.peerCheck.stale = decision.DiscoveredUnasked, true
	case !sleep.Expired(ctx):
		return a.interrupted(context.Cause(ctx))
	}
	return nil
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
		if a.peerCheck.result.Verdict == restart.RolledBack {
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
