package decision

import (
	"slices"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
)

// IfRunning is what a node with an empty disk does if its cluster already runs.
type IfRunning string

// The values of --if-running.
const (
	Refuse  IfRunning = "refuse"  // changes nothing, unless this node was already added as a learner
	Join    IfRunning = "join"    // adds this node if the cluster does not list its URL
	Replace IfRunning = "replace" // also removes the member whose disk was lost here
)

// Entry is what a running cluster lists at this node's peer URLs.
type Entry int

// The kinds of entry.
const (
	NoEntry          Entry = iota // no member has them
	UnstartedLearner              // a learner that has never started
	StartedLearner                // a learner that has started
	UnstartedVoter                // a voter that has not started
	StartedVoter                  // a voter that has started
)

func (e Entry) String() string {
	return [...]string{
		"no member", "a learner that has not started", "a learner that has started", "a voter that has not started", "a voter that has started",
	}[e]
}

// Running is what a running cluster reports on its client port.
type Running struct {
	Polled          bool // the cluster was polled since the last step
	AccessDenied    bool // the cluster requires a user or a certificate that this node does not have
	Retryable       bool // the cluster cannot be polled now, or has refused a change
	SeveralClusters bool // the members of the plan belong to different clusters
	WrongVersion    bool // the version of the etcd here does not fit the cluster's data
	OverLocalQuota  bool // the cluster's database is larger than the quota here
	TooFewVoters    bool // the cluster has fewer than three voters

	OwnEntry            Entry // the entry at this node's peer URLs
	OwnEntryMatchesDisk bool  // that entry has the ID that is on this disk
	OwnEntryAnswers     bool  // that member answers at one of its URLs
	SeedReleased        bool  // this disk's seed was released, so an etcd that started as its member ran here

	BlockedByDeadLearner bool // a learner of the plan keeps this node out and has not answered for --replace-after
	UnknownMembers       bool // the cluster lists members that discovery does not list
	UnknownMembersAreNew bool // those members were first seen a moment ago

	QuorumConnected bool // a quorum of the members has connected to this process at this node's URL
	ConnectTimedOut bool // the time in which that quorum must connect has passed
	CanCopyDatabase bool // a member that is not the leader can send the database, and this was not tried yet

	// BehindSnapshot is set if only etcd's list leads to the cluster, and its revision is below that of
	// a snapshot in this node's location.
	BehindSnapshot bool
	// MembersOnLocalhost is set if the members have localhost as their peer URL, so that a joining etcd would
	// never reach them.
	MembersOnLocalhost bool
	// LearnerAddedByHand is set if a learner that was added by hand for this node has been taken over, by this run
	// or by a killed one on this disk.
	LearnerAddedByHand bool
	// Voters is the number of listed voters. OthersLost is how many of them, not counting this
	// node's, have lost their disks: an agent with an empty disk answers at their peer URLs.
	Voters, OthersLost int
	// OwnVoterJustRemoved is set for some seconds after this run has removed the voter whose disk is lost here.
	OwnVoterJustRemoved bool
	// OthersHealthy is set if every voter that has its disk is healthy, has all entries and connects to
	// this process for the lost member. No lost member runs anywhere, and there is no alarm and no
	// learner.
	OthersHealthy bool
	// GraceElapsed is set if OthersHealthy was true at every poll during --replace-after, and no further
	// disk was lost in that time.
	GraceElapsed bool
}

// LeadsToChange reports whether an empty node is going to change the member list, now or after a wait.
func (r *Running) LeadsToChange(policy IfRunning) bool {
	if r.UnknownMembers || r.SeveralClusters || r.AccessDenied || r.WrongVersion || r.OverLocalQuota {
		return false
	}
	switch r.OwnEntry {
	case StartedVoter:
		return policy == Replace && !r.TooFewVoters
	case StartedLearner:
		return policy != Refuse && !r.OwnEntryAnswers
	case UnstartedVoter:
		return false
	case NoEntry, UnstartedLearner:
	}
	return true
}

// tooManyLost reports whether several disks are lost, and the remaining voters are fewer than a
// quorum or fewer than three. Otherwise they have every acknowledged write, and the removal of a
// lost voter can only lower the quorum.
func (r *Running) tooManyLost() bool {
	remaining := r.Voters - 1 - r.OthersLost
	return r.OthersLost > 0 && remaining < max(r.Voters/2+1, 3)
}

// The rows about a running cluster.
const (
	RuleDuplicateAgent      Rule = "another run has my URL"
	RulePollCluster         Rule = "a cluster runs, not asked"
	RuleAccessDenied        Rule = "a cluster runs, access denied"
	RuleBehindSnapshot      Rule = "a cluster runs behind my snapshot"
	RuleRemoveDeadLearner   Rule = "a dead learner in the way"
	RuleRetryable           Rule = "a cluster runs, not now"
	RuleSeveralClusters     Rule = "several clusters run"
	RuleWrongVersion        Rule = "the etcd here does not fit"
	RuleUnstartedVoter      Rule = "a voter was added for me"
	RuleStaleDiscovery      Rule = "members that no record has yet"
	RuleUnknownMembers      Rule = "members that no record has"
	RuleVoterDiskLost       Rule = "my disk is lost"
	RuleTooFewVoters        Rule = "too few voters to replace one"
	RuleTooManyDisksLost    Rule = "lost, too few others have their disks"
	RuleOtherLostVoterFirst Rule = "removed, another lost voter is listed"
	RuleOthersUnhealthy     Rule = "lost, the others are not steady"
	RuleGracePeriod         Rule = "lost, seen for too short a time"
	RuleOverLocalQuota      Rule = "the quota here is too small"
	RuleReplaceLostVoter    Rule = "lost, replaced"
	RuleLearnerRuns         Rule = "my learner runs elsewhere"
	RuleReplaceLostLearner  Rule = "my learner's disk is lost"
	RuleLearnerDiskLost     Rule = "my learner's disk is lost, refused"
	RuleLearnerAddedByHand  Rule = "a learner was added for me"
	RuleNotAMember          Rule = "not listed"
	RuleAddLearner          Rule = "not listed, joins"

	RuleJoinOpenBarrier    Rule = "joining, peers get no answer yet"
	RuleJoinPoll           Rule = "joining, the cluster not asked"
	RuleJoinAccessDenied   Rule = "joining, access denied"
	RuleJoinRetryable      Rule = "joining, not now"
	RuleJoinRanHere        Rule = "joining, its etcd has started"
	RuleJoinRanOnCopy      Rule = "joining, another etcd ran as me"
	RuleJoinLearnerRemoved Rule = "joining, no longer listed"
	RuleCopyDatabase       Rule = "joining, reached, database not copied"
	RuleQuorumConnected    Rule = "joining, reached"
	RuleMembersOnLocalhost Rule = "joining, members on localhost"
	RuleConnectTimedOut    Rule = "joining, not reached"
	RuleJoinWait           Rule = "joining, not reached yet"
)

// runningRows decide about an empty disk if a cluster runs.
func runningRows() []Row {
	emptyAndClusterRuns := all(diskIs(DiskEmpty, DiskPrepared), anyPeer(runsEtcd))
	ifRunning := func(p ...IfRunning) cond {
		return func(in *Input) bool { return slices.Contains(p, in.Policy.IfRunning) }
	}
	ownEntry := func(e Entry) cond { return func(in *Input) bool { return in.Running.OwnEntry == e } }
	mayAddSelf := either(ifRunning(Join, Replace), cluster(func(r *Running) bool { return r.LearnerAddedByHand }))
	mayJoin := either(mayAddSelf, anyPeer(listsMeAsLearner))
	row := func(rule Rule, peers, out string, when cond, step Step, status exit.Status) Row {
		return rowOf(rule, "empty", peers, out, all(emptyAndClusterRuns, when), step, status, runsEtcd)
	}
	return []Row{
		row(RuleQuorumNeedsAddedVoter, "an etcd lists me as a voter that was added and has not started, and has no quorum without me",
			"a human must decide",
			all(quorumNeedsMe, either(not(mayJoin), cluster(func(r *Running) bool { return r.Retryable }))), StepRefuse, exit.Unsafe),
		row(RuleClusterRuns,
			"an etcd outside the roster that I propose; `--if-running=refuse`, and no etcd lists me as a learner that has not "+
				"started",
			"this disk does not belong to that cluster",
			not(mayJoin), StepRefuse, exit.Unsafe),
		row(RuleDuplicateAgent, "an etcd, and at my own URL another run of this member", "nothing is added: wait",
			func(in *Input) bool { return in.View.Self == barrier.Duplicate }, StepWait, exit.Disagree),
		row(RulePollCluster, "an etcd, not asked on its client port yet", "it is asked for its members",
			not(cluster(func(r *Running) bool { return r.Polled })), StepPoll, 0),
		row(RuleSeveralClusters, "etcds of several clusters", "wait: it is unknown which one is mine",
			cluster(func(r *Running) bool { return r.SeveralClusters }), StepWait, exit.Unsafe),
		row(RuleAccessDenied, "the cluster requires a user or a certificate", "refused as a setting",
			cluster(func(r *Running) bool { return r.AccessDenied }), StepRefuse, exit.Config),
		row(RuleBehindSnapshot,
			"no discovery source; the cluster has most of my list, does not list me, and its revision is below that of my location's snapshot",
			"wait: [it has probably started empty](join.md#which-cluster-is-this-nodes)",
			cluster(func(r *Running) bool { return r.BehindSnapshot }), StepWait, exit.Unsafe),
		row(RuleRemoveDeadLearner,
			"a discovered learner keeps this node out, and has not answered at its client and peer URLs for "+
				"`--replace-after` (at least 10 s)",
			"it has no vote: it is removed, and this node tries again",
			all(ifRunning(Join, Replace), cluster(func(r *Running) bool { return r.BlockedByDeadLearner })), StepRemoveLearner, 0),
		row(RuleRetryable,
			"the cluster does not answer, has no quorum, or accepts no new member now; no setting here is known to be wrong",
			"wait",
			cluster(func(r *Running) bool { return r.Retryable && !r.WrongVersion && !r.OverLocalQuota }), StepWait, exit.Disagree),
		row(RuleUnstartedVoter, "my URL belongs to a voter that has not started", "a human must decide",
			ownEntry(UnstartedVoter), StepRefuse, exit.Unsafe),
		row(RuleVoterDiskLost, "my URL belongs to a voter that has started; no `--if-running=replace`", "the disk of that member is lost",
			all(ownEntry(StartedVoter), not(ifRunning(Replace))), StepRefuse, exit.Unsafe),
		row(RuleStaleDiscovery, "it lists members that discovery does not list, since a few seconds ago", "wait: discovery may be stale",
			cluster(func(r *Running) bool { return r.UnknownMembers && r.UnknownMembersAreNew }), StepWait, exit.Unusable),
		row(RuleUnknownMembers, "it lists members that discovery does not list", "nothing is added",
			cluster(func(r *Running) bool { return r.UnknownMembers }), StepRefuse, exit.Unusable),
		row(RuleWrongVersion, "the version of the etcd here does not fit the cluster's data", "refused as a setting",
			cluster(func(r *Running) bool { return r.WrongVersion }), StepRefuse, exit.Config),
		row(RuleTooFewVoters, "my URL belongs to a voter that has started, one of fewer than three", "nothing is removed",
			all(ownEntry(StartedVoter), cluster(func(r *Running) bool { return r.TooFewVoters })), StepRefuse, exit.Unsafe),
		row(RuleLearnerRuns, "my URL belongs to a learner that has started and answers", "it runs on another host",
			all(ownEntry(StartedLearner), cluster(func(r *Running) bool { return r.OwnEntryAnswers })), StepRefuse, exit.Unsafe),
		row(RuleLearnerDiskLost, "my URL belongs to a learner that has started; `--if-running=refuse`", "the disk of that learner is lost",
			all(ownEntry(StartedLearner), not(ifRunning(Join, Replace))), StepRefuse, exit.Unsafe),
		row(RuleNotAMember, "my URL is not in the member list; `--if-running=refuse`", "this disk does not belong to that cluster",
			all(ownEntry(NoEntry), not(mayAddSelf)), StepRefuse, exit.Unsafe),
		row(RuleOverLocalQuota, "its database is larger than `quota-backend-bytes` here", "refused as a setting",
			cluster(func(r *Running) bool { return r.OverLocalQuota }), StepRefuse, exit.Config),
		row(RuleTooManyDisksLost,
			"my URL belongs to a voter that has started; more disks are lost, and the rest is no quorum or fewer than three",
			"nothing is removed: wait",
			all(ownEntry(StartedVoter), cluster((*Running).tooManyLost)), StepWait, exit.Disagree),
		row(RuleOthersUnhealthy,
			"my URL belongs to a voter that has started; it still answers, or another voter is neither healthy nor lost, lags "+
				"behind or does not connect to this node for it, or there is an alarm or a learner",
			"nothing is removed: wait",
			all(ownEntry(StartedVoter), not(cluster(func(r *Running) bool { return r.OthersHealthy }))), StepWait, exit.Disagree),
		row(RuleGracePeriod,
			"my URL belongs to a voter that has started, all others are healthy or lost; for less than `--replace-after`",
			"nothing is removed: wait",
			all(ownEntry(StartedVoter), not(cluster(func(r *Running) bool { return r.GraceElapsed }))), StepWait, exit.Disagree),
		row(RuleReplaceLostVoter,
			"my URL belongs to a voter that has started, all others are healthy or lost; at two checks that were `--replace-after` "+
				"apart",
			"the old member is removed, a learner added and seeded",
			ownEntry(StartedVoter), StepAddLearner, 0),
		row(RuleReplaceLostLearner,
			"my URL belongs to a learner that has started and does not answer",
			"it has no vote: it is removed, added again and seeded",
			ownEntry(StartedLearner), StepAddLearner, 0),
		row(RuleLearnerAddedByHand,
			"my URL belongs to a learner that has not started, and its ID is not on this disk",
			"it is removed, even while a voter is down (it has no vote, and a lost disk may wait for its removal), added again and "+
				"seeded",
			ownEntry(UnstartedLearner), StepAddLearner, 0),
		row(RuleOtherLostVoterFirst, "this run has removed my voter less than 10 s ago, and another voter whose disk is lost is still listed",
			"wait: a learner would block the removal of that voter",
			cluster(func(r *Running) bool { return r.OwnVoterJustRemoved && r.OthersLost > 0 }), StepWait, exit.Disagree),
		row(RuleAddLearner, "my URL is not in the member list", "added as a learner and seeded",
			always, StepAddLearner, 0),
	}
}

func cluster(f func(*Running) bool) cond { return func(in *Input) bool { return f(&in.Running) } }

// joiningRows decide about the seed of an added member on which no etcd has run.
func joiningRows() []Row {
	row := func(rule Rule, peers, out string, when cond, step Step, status exit.Status) Row {
		return rowOf(rule, "seeded to join, pending", peers, out, all(diskIs(DiskJoining), when), step, status)
	}
	return []Row{
		row(RuleJoinOpenBarrier, "get no answer here yet", "this node starts to answer at this member's URL",
			not(peersAsked), StepOpenBarrier, 0),
		row(RuleJoinPoll, "not asked on their client port yet", "the cluster is asked for its members",
			not(cluster(func(r *Running) bool { return r.Polled })), StepPoll, 0),
		row(RuleJoinAccessDenied, "the cluster requires a user or a certificate", "refused as a setting",
			cluster(func(r *Running) bool { return r.AccessDenied }), StepRefuse, exit.Config),
		row(RuleJoinRetryable, "the cluster does not answer, or has no quorum", "wait; the seed stays",
			cluster(func(r *Running) bool { return r.Retryable || r.SeveralClusters }), StepWait, exit.Disagree),
		row(RuleJoinLearnerRemoved, "the cluster does not list its ID, or no longer", "the seed is moved aside; then the disk counts as empty",
			not(cluster(func(r *Running) bool { return r.OwnEntryMatchesDisk })), StepSetAside, 0),
		row(RuleJoinRanHere,
			"the cluster lists its ID as a learner that has started and does not answer, and this seed was released",
			"etcd starts with it as it is: it was ended before it had written anything",
			cluster(func(r *Running) bool { return r.SeedReleased && r.OwnEntry == StartedLearner && !r.OwnEntryAnswers }), StepKeep, 0),
		row(RuleJoinRanOnCopy, "the cluster lists its ID as started, or as a voter", "a copy of this disk has run; this one must not",
			cluster(func(r *Running) bool { return r.OwnEntry != UnstartedLearner }), StepRefuse, exit.Unsafe),
		row(RuleMembersOnLocalhost, "members that connect here have localhost as their own peer URL",
			"the learner is removed, the seed moved aside",
			cluster(func(r *Running) bool { return r.MembersOnLocalhost }), StepGiveUp, exit.Unusable),
		row(RuleCopyDatabase,
			"a quorum of them connects here for this ID, and one of them can give its database",
			"the seed is replaced by one with that database",
			cluster(func(r *Running) bool { return r.QuorumConnected && r.CanCopyDatabase }), StepCopy, 0),
		row(RuleQuorumConnected, "a quorum of them connects here for this ID", "released",
			cluster(func(r *Running) bool { return r.QuorumConnected }), StepRelease, 0),
		row(RuleConnectTimedOut, "fewer than a quorum of them have connected here, in 40 s",
			"the learner is removed, the seed moved aside",
			cluster(func(r *Running) bool { return r.ConnectTimedOut }), StepGiveUp, exit.Unusable),
		row(RuleJoinWait, "fewer than a quorum of them have connected here yet", "wait",
			always, StepWait, exit.Disagree),
	}
}

// listsMeAsLearner reports whether the peer is an etcd that lists a learner with this node's URLs
// which has not started. Somebody has then added this node.
func listsMeAsLearner(v *barrier.PeerView, in *Input) bool {
	me := in.View.Plan.Me()
	return runsEtcd(v, in) && slices.ContainsFunc(v.Last.Members, func(l barrier.Member) bool {
		return l.Learner && !l.Started && l.Name == "" && hosturl.Same(l.PeerURLs, me.PeerURLs)
	})
}
