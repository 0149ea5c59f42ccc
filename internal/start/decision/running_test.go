package decision

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
)

// namedRunning is a report of a running cluster, with the situation that it stands for.
type namedRunning struct {
	name string
	Running
}

// runningReports has each fact of a running cluster alone, and the combinations that matter.
func runningReports() []namedRunning {
	list := []namedRunning{
		{"not polled yet", Running{}},
		{"access is denied", Running{Polled: true, AccessDenied: true}},
		{
			"a new learner cannot poll",
			Running{Polled: true, Retryable: true, OwnEntry: UnstartedLearner, OwnEntryMatchesDisk: true},
		},
		{"several clusters answer", Running{Polled: true, SeveralClusters: true, OwnEntry: StartedVoter}},
		{"added by hand, not polled yet", Running{LearnerAddedByHand: true}},
		{"added by hand, and removed since", Running{Polled: true, LearnerAddedByHand: true}},
		{"added by hand, and started since", Running{Polled: true, LearnerAddedByHand: true, OwnEntry: StartedLearner}},
		{"the cluster is behind the snapshot", Running{Polled: true, BehindSnapshot: true}},
		{"behind the snapshot, with a dead learner", Running{Polled: true, BehindSnapshot: true, BlockedByDeadLearner: true}},
		{"a dead learner blocks the join", Running{Polled: true, BlockedByDeadLearner: true}},
		{"a dead learner, and a refused change", Running{Polled: true, BlockedByDeadLearner: true, Retryable: true}},
		{"a dead learner blocks a replacement", Running{Polled: true, BlockedByDeadLearner: true, OwnEntry: StartedVoter}},
		{"discovery lacks members", Running{Polled: true, UnknownMembers: true}},
		{"discovery has caught up", Running{Polled: true, UnknownMembersAreNew: true}},
		{"discovery lacks members that are new", Running{Polled: true, UnknownMembers: true, UnknownMembersAreNew: true}},
		{
			"the learner ran here and was killed",
			Running{Polled: true, OwnEntry: StartedLearner, OwnEntryMatchesDisk: true, SeedReleased: true},
		},
		{
			"the released learner runs elsewhere",
			Running{Polled: true, OwnEntry: StartedLearner, OwnEntryMatchesDisk: true, SeedReleased: true, OwnEntryAnswers: true},
		},
		{
			"the released learner was promoted",
			Running{Polled: true, OwnEntry: StartedVoter, OwnEntryMatchesDisk: true, SeedReleased: true},
		},
		{"etcd has the wrong version", Running{Polled: true, WrongVersion: true}},
		{
			"three reasons to refuse at once",
			Running{Polled: true, UnknownMembers: true, WrongVersion: true, OwnEntry: StartedVoter, TooFewVoters: true},
		},
		{
			"a lost disk among two voters",
			Running{Polled: true, OwnEntry: StartedVoter, TooFewVoters: true, OthersHealthy: true, GraceElapsed: true},
		},
		{"a lost disk beside unhealthy voters", Running{Polled: true, OwnEntry: StartedVoter}},
		{"unhealthy voters after the grace period", Running{Polled: true, OwnEntry: StartedVoter, GraceElapsed: true}},
		{"a lost disk within the grace period", Running{Polled: true, OwnEntry: StartedVoter, OthersHealthy: true}},
		{
			"a lost disk after the grace period",
			Running{Polled: true, OwnEntry: StartedVoter, OthersHealthy: true, GraceElapsed: true},
		},
		{
			"over the quota after the grace period",
			Running{Polled: true, OwnEntry: StartedVoter, OthersHealthy: true, GraceElapsed: true, OverLocalQuota: true},
		},
		{
			"over the quota within the grace period",
			Running{Polled: true, OwnEntry: StartedVoter, OthersHealthy: true, OverLocalQuota: true},
		},
		{
			"over the quota, and a refused change",
			Running{Polled: true, OwnEntry: UnstartedLearner, Retryable: true, OverLocalQuota: true},
		},
		{
			"the wrong version, and a refused change",
			Running{Polled: true, OwnEntry: UnstartedLearner, Retryable: true, WrongVersion: true},
		},
		{
			"two of four disks are lost",
			Running{Polled: true, OwnEntry: StartedVoter, OthersHealthy: true, GraceElapsed: true, Voters: 4, OthersLost: 1},
		},
		{
			"two of five disks are lost",
			Running{Polled: true, OwnEntry: StartedVoter, OthersHealthy: true, GraceElapsed: true, Voters: 5, OthersLost: 1},
		},
		{
			"three of six disks are lost",
			Running{Polled: true, OwnEntry: StartedVoter, OthersHealthy: true, GraceElapsed: true, Voters: 6, OthersLost: 2},
		},
		{
			"just removed, and another lost voter is listed",
			Running{Polled: true, OwnVoterJustRemoved: true, Voters: 4, OthersLost: 1},
		},
		{"just removed, and no other disk is lost", Running{Polled: true, OwnVoterJustRemoved: true, Voters: 3}},
		{"not listed, and another disk is lost", Running{Polled: true, Voters: 4, OthersLost: 1}},
		{"the learner runs on another host", Running{Polled: true, OwnEntry: StartedLearner, OwnEntryAnswers: true}},
		{
			"the members are on localhost",
			Running{Polled: true, OwnEntry: UnstartedLearner, OwnEntryMatchesDisk: true, MembersOnLocalhost: true, QuorumConnected: true},
		},
		{
			"a quorum connects at the timeout",
			Running{Polled: true, OwnEntry: UnstartedLearner, OwnEntryMatchesDisk: true, QuorumConnected: true, ConnectTimedOut: true},
		},
		{
			"a quorum has connected, and there is a donor",
			Running{Polled: true, OwnEntry: UnstartedLearner, OwnEntryMatchesDisk: true, QuorumConnected: true, CanCopyDatabase: true},
		},
		{
			"there is a donor, but no quorum has connected",
			Running{Polled: true, OwnEntry: UnstartedLearner, OwnEntryMatchesDisk: true, CanCopyDatabase: true},
		},
		{
			"no quorum connects in time",
			Running{Polled: true, OwnEntry: UnstartedLearner, OwnEntryMatchesDisk: true, ConnectTimedOut: true},
		},
	}
	for entry := NoEntry; entry <= StartedVoter; entry++ {
		name := "this node is " + entry.String()
		list = append(list,
			namedRunning{name, Running{Polled: true, OwnEntry: entry}},
			namedRunning{name + ", with the disk's ID", Running{Polled: true, OwnEntry: entry, OwnEntryMatchesDisk: true}},
			namedRunning{name + ", over the quota", Running{Polled: true, OwnEntry: entry, OverLocalQuota: true}})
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
	if e.in.View.SelfStatus == barrier.Duplicate {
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
		return e.addLearner(RuleReplaceLostVoter)
	case StartedLearner:
		switch {
		case r.OwnEntryAnswers:
			return StepRefuse, 42, RuleLearnerRuns
		case !join:
			return StepRefuse, 42, RuleLearnerDiskLost
		}
		return e.addLearner(RuleReplaceLostLearner)
	case UnstartedLearner:
		return e.addLearner(RuleLearnerAddedByHand)
	case NoEntry, UnstartedVoter:
	}
	if !join && !r.LearnerAddedByHand {
		return StepRefuse, 42, RuleNotAMember
	}
	if r.OwnVoterJustRemoved && r.OthersLost > 0 && !r.OverLocalQuota {
		return e.wait(34, RuleOtherLostVoterFirst)
	}
	return e.addLearner(RuleAddLearner)
}

func (e *expectation) addLearner(rule Rule) (Step, exit.Status, Rule) {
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
		return StepDiscover, 0, RuleDiscover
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

// TestEveryReportOfARunningCluster compares the table with the specification for each report, which the
// sample of TestDecideProduct may miss.
func TestEveryReportOfARunningCluster(t *testing.T) {
	for _, report := range runningReports() {
		for _, policy := range []IfRunning{"", Join, Replace} {
			for _, disk := range []Disk{DiskEmpty, DiskJoining} {
				in := besideCluster(disk, policy, report.Running)
				got := Decide(in)
				step, status, rule := expected(&in)
				got.Peers = nil
				assert.Equal(t, Outcome{Step: step, Status: status, Rule: rule}, got, "%s; %s; --if-running=%s", report.name, disk, policy)
			}
		}
	}
}

func besideCluster(disk Disk, policy IfRunning, r Running) Input {
	return Input{
		Disk: disk, Discovered: DiscoveredSelf, MemberCount: 3, PeersAsked: true, Policy: Policy{IfRunning: policy}, Running: r,
		View: barrier.View{Plan: abc(), Peers: []barrier.PeerView{{Status: barrier.OtherCluster}}},
	}
}

// TestLeadsToChange compares the forecast with the table. Credentials and free space must be checked before
// each change of the member list, and must not hide the reason for a refusal.
func TestLeadsToChange(t *testing.T) {
	for _, report := range runningReports() {
		for _, policy := range []IfRunning{Refuse, Join, Replace} {
			afterWaiting := report.Running
			afterWaiting.Polled = true
			afterWaiting.Retryable = false
			afterWaiting.BehindSnapshot = false
			afterWaiting.BlockedByDeadLearner = false
			afterWaiting.OthersLost = 0
			afterWaiting.OthersHealthy = true
			afterWaiting.GraceElapsed = true
			afterWaiting.LearnerAddedByHand = true // Otherwise a node with --if-running=refuse does not poll.
			changes := Decide(besideCluster(DiskEmpty, policy, afterWaiting)).Step == StepAddLearner
			assert.Equal(t, changes, report.LeadsToChange(policy), "%s; --if-running=%s", report.name, policy)
		}
	}
}
