package decision

import (
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
)

// runnings is everything that a running cluster can say: each fact alone, and the pairs that
// matter.
func runnings() []Running {
	list := []Running{
		{},
		{Polled: true, AccessDenied: true},
		{Polled: true, Retryable: true, OwnEntry: UnstartedLearner, OwnEntryMatchesDisk: true},
		{Polled: true, SeveralClusters: true, OwnEntry: StartedVoter},
		{LearnerAddedByHand: true},
		{Polled: true, LearnerAddedByHand: true},
		{Polled: true, LearnerAddedByHand: true, OwnEntry: StartedLearner},
		{Polled: true, BehindSnapshot: true},
		{Polled: true, BehindSnapshot: true, BlockedByDeadLearner: true},
		{Polled: true, BlockedByDeadLearner: true},
		{Polled: true, BlockedByDeadLearner: true, Retryable: true},
		{Polled: true, BlockedByDeadLearner: true, OwnEntry: StartedVoter},
		{Polled: true, UnknownMembers: true},
		{Polled: true, UnknownMembers: true, UnknownMembersAreNew: true},
		{Polled: true, OwnEntry: StartedLearner, OwnEntryMatchesDisk: true, SeedReleased: true},
		{Polled: true, OwnEntry: StartedLearner, OwnEntryMatchesDisk: true, SeedReleased: true, OwnEntryAnswers: true},
		{Polled: true, OwnEntry: StartedVoter, OwnEntryMatchesDisk: true, SeedReleased: true},
		{Polled: true, WrongVersion: true},
		{Polled: true, UnknownMembers: true, WrongVersion: true, OwnEntry: StartedVoter, TooFewVoters: true},
		{Polled: true, OwnEntry: StartedVoter, TooFewVoters: true, OthersHealthy: true, GraceElapsed: true},
		{Polled: true, OwnEntry: StartedVoter},
		{Polled: true, OwnEntry: StartedVoter, GraceElapsed: true},
		{Polled: true, OwnEntry: StartedVoter, OthersHealthy: true},
		{Polled: true, OwnEntry: StartedVoter, OthersHealthy: true, GraceElapsed: true},
		{Polled: true, OwnEntry: StartedVoter, OthersHealthy: true, GraceElapsed: true, OverLocalQuota: true},
		{Polled: true, OwnEntry: StartedVoter, OthersHealthy: true, OverLocalQuota: true},
		{Polled: true, OwnEntry: UnstartedLearner, Retryable: true, OverLocalQuota: true},
		{Polled: true, OwnEntry: UnstartedLearner, Retryable: true, WrongVersion: true},
		{Polled: true, OwnEntry: StartedVoter, OthersHealthy: true, GraceElapsed: true, Voters: 4, OthersLost: 1},
		{Polled: true, OwnEntry: StartedVoter, OthersHealthy: true, GraceElapsed: true, Voters: 5, OthersLost: 1},
		{Polled: true, OwnEntry: StartedVoter, OthersHealthy: true, GraceElapsed: true, Voters: 6, OthersLost: 2},
		{Polled: true, OwnVoterJustRemoved: true, Voters: 4, OthersLost: 1},
		{Polled: true, OwnVoterJustRemoved: true, Voters: 3},
		{Polled: true, Voters: 4, OthersLost: 1},
		{Polled: true, OwnEntry: StartedLearner, OwnEntryAnswers: true},
		{Polled: true, OwnEntry: UnstartedLearner, OwnEntryMatchesDisk: true, MembersOnLocalhost: true, QuorumConnected: true},
		{Polled: true, OwnEntry: UnstartedLearner, OwnEntryMatchesDisk: true, QuorumConnected: true, ConnectTimedOut: true},
		{Polled: true, OwnEntry: UnstartedLearner, OwnEntryMatchesDisk: true, QuorumConnected: true, CanCopyDatabase: true},
		{Polled: true, OwnEntry: UnstartedLearner, OwnEntryMatchesDisk: true, CanCopyDatabase: true},
		{Polled: true, OwnEntry: UnstartedLearner, OwnEntryMatchesDisk: true, ConnectTimedOut: true},
	}
	for mine := NoEntry; mine <= StartedVoter; mine++ {
		list = append(list, Running{Polled: true, OwnEntry: mine}, Running{Polled: true, OwnEntry: mine, OwnEntryMatchesDisk: true},
			Running{Polled: true, OwnEntry: mine, OverLocalQuota: true})
	}
	return list
}

// running: an etcd runs that does not belong to the roster that I propose.
func (e *expectation) running() (Step, exit.Status, Rule) {
	r, join, replace := &e.in.Running, e.in.Policy.IfRunning != "", e.in.Policy.IfRunning == Replace
	unwanted := !join && !r.LearnerAddedByHand && e.added == 0
	if secondVoter := len(e.longest) == 2 && e.listStarted == 0; secondVoter && (unwanted || r.Retryable) {
		return StepRefuse, 42, RuleQuorumNeedsAddedVoter
	}
	if unwanted {
		return StepRefuse, 42, RuleClusterRuns
	}
	if e.in.View.Self == barrier.Duplicate {
		return e.wait(34, RuleDuplicateAgent)
	}
	if !r.Polled {
		return StepPoll, 0, RulePollCluster
	}
	if r.SeveralClusters {
		return e.wait(42, RuleSeveralClusters)
	}
	if r.AccessDenied {
		return StepRefuse, 20, RuleAccessDenied
	}
	if r.BehindSnapshot {
		return e.wait(42, RuleBehindSnapshot)
	}
	if r.BlockedByDeadLearner && join {
		return StepRemoveLearner, 0, RuleRemoveDeadLearner
	}
	if r.Retryable && !r.WrongVersion && !r.OverLocalQuota {
		return e.wait(34, RuleRetryable)
	}
	switch {
	case r.OwnEntry == UnstartedVoter:
		return StepRefuse, 42, RuleUnstartedVoter
	case r.OwnEntry == StartedVoter && !replace:
		return StepRefuse, 42, RuleVoterDiskLost
	case r.UnknownMembers && r.UnknownMembersAreNew:
		return e.wait(40, RuleStaleDiscovery)
	case r.UnknownMembers:
		return StepRefuse, 40, RuleUnknownMembers
	case r.WrongVersion:
		return StepRefuse, 20, RuleWrongVersion
	}
	switch r.OwnEntry {
	case StartedVoter:
		switch {
		case r.TooFewVoters:
			return StepRefuse, 42, RuleTooFewVoters
		case r.OverLocalQuota:
			return StepRefuse, 20, RuleOverLocalQuota
		case r.OthersLost > 0 && (r.Voters < 5 || 2*(r.OthersLost+1) >= r.Voters):
			return e.wait(34, RuleTooManyDisksLost)
		case !r.OthersHealthy:
			return e.wait(34, RuleOthersUnhealthy)
		case !r.GraceElapsed:
			return e.wait(34, RuleGracePeriod)
		}
		return e.admit(RuleReplaceLostVoter)
	case StartedLearner:
		switch {
		case r.OwnEntryAnswers:
			return StepRefuse, 42, RuleLearnerRuns
		case !join:
			return StepRefuse, 42, RuleLearnerDiskLost
		}
		return e.admit(RuleReplaceLostLearner)
	case UnstartedLearner:
		return e.admit(RuleLearnerAddedByHand)
	case NoEntry, UnstartedVoter:
	}
	if !join && !r.LearnerAddedByHand {
		return StepRefuse, 42, RuleNotAMember
	}
	if r.OwnVoterJustRemoved && r.OthersLost > 0 && !r.OverLocalQuota {
		return e.wait(34, RuleOtherLostVoterFirst)
	}
	return e.admit(RuleAddLearner)
}

func (e *expectation) admit(rule Rule) (Step, exit.Status, Rule) {
	if e.in.Running.OverLocalQuota {
		return StepRefuse, 20, RuleOverLocalQuota
	}
	return StepAddLearner, 0, rule
}

// joining: the seed of an added learner, on which no etcd has run.
func (e *expectation) joining() (Step, exit.Status, Rule) {
	in, r := e.in, &e.in.Running
	switch {
	case in.Discovered == DiscoveredUnasked:
		return StepFind, 0, RuleDiscover
	case in.Discovered == DiscoveredAsOther:
		return StepRefuse, 43, RuleForeignDisk
	case !in.PeersAsked:
		return StepOpenBarrier, 0, RuleJoinOpenBarrier
	case !r.Polled:
		return StepPoll, 0, RuleJoinPoll
	case r.AccessDenied:
		return StepRefuse, 20, RuleJoinAccessDenied
	case r.Retryable, r.SeveralClusters:
		return e.wait(34, RuleJoinRetryable)
	case !r.OwnEntryMatchesDisk:
		return StepSetAside, 0, RuleJoinLearnerRemoved
	case r.OwnEntry == StartedLearner && r.SeedReleased && !r.OwnEntryAnswers:
		return StepKeep, 0, RuleJoinRanHere
	case r.OwnEntry != UnstartedLearner:
		return StepRefuse, 42, RuleJoinRanOnCopy
	case r.MembersOnLocalhost:
		return StepGiveUp, 40, RuleMembersOnLocalhost
	case r.QuorumConnected && r.CanCopyDatabase:
		return StepCopy, 0, RuleCopyDatabase
	case r.QuorumConnected:
		return StepRelease, 0, RuleQuorumConnected
	case r.ConnectTimedOut:
		return StepGiveUp, 40, RuleConnectTimedOut
	}
	return e.wait(34, RuleJoinWait)
}
