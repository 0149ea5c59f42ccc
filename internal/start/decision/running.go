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
	Absent     Entry = iota // no member has them
	NewLearner              // a learner that has never started
	OldLearner              // a learner that has started
	NewVoter                // a voter that has not started
	OldVoter                // a voter that has started
)

func (e Entry) String() string {
	return [...]string{
		"no member", "a learner that has not started", "a learner that has started", "a voter that has not started", "a voter that has started",
	}[e]
}

// Running is what a running cluster reports on its client port.
type Running struct {
	Asked          bool  // it was asked since the last step
	Denied         bool  // it requires a user or a certificate that this node does not have
	Retryable      bool  // it cannot be asked now, or it refused a change
	Several        bool  // the members of the plan belong to different clusters
	Mine           Entry // the entry at this node's peer URLs
	OnDisk         bool  // that entry has the ID that is on this disk
	Answers        bool  // that member answers at one of its URLs
	Dead           bool  // a learner of the plan keeps this node out and has not answered for --replace-after
	UnknownMembers bool  // it lists members that discovery does not list
	Recent         bool  // those members were first seen a moment ago
	Ours           bool  // this disk's seed was released, so an etcd that started as its member ran here
	WrongVersion   bool  // the version of the etcd here does not fit the cluster's data
	Full           bool  // the cluster's database is larger than the quota here
	Few            bool  // it has fewer than three voters
	CanCopy        bool  // a member that is not the leader can give the database, and this was not tried yet
	Proved         bool  // a quorum of the members has connected to this process at this node's URL
	Late           bool  // the time for the proof is over
	// BehindSnapshot is set if only etcd's list leads to the cluster, and its revision is below that of
	// a snapshot in this node's location.
	BehindSnapshot bool
	// Localhost is set if the members have localhost as their peer URL, so that a joining etcd would
	// never reach them.
	Localhost bool
	// Invited is set if a learner that was added by hand for this node has been taken over, by this run
	// or by a killed one on this disk.
	Invited bool
	// Voters is the number of listed voters. OthersLost is how many of them, not counting this
	// node's, have lost their disks: an agent with an empty disk answers at their peer URLs.
	Voters, OthersLost int
	// JustRemoved is set for some seconds after this run has removed the voter whose disk is lost here.
	JustRemoved bool
	// Healthy is set if every voter that has its disk is healthy, has all entries and connects to
	// this process for the lost member. No lost member runs anywhere, and there is no alarm and no
	// learner.
	Healthy bool
	// GraceElapsed is set if Healthy was true at every poll during --replace-after, and no further
	// disk was lost in that time.
	GraceElapsed bool
}

// LeadsToChange reports whether an empty node is going to change the member list, now or after a wait.
func (r *Running) LeadsToChange(policy IfRunning) bool {
	if r.UnknownMembers || r.Several || r.Denied || r.WrongVersion || r.Full {
		return false
	}
	switch r.Mine {
	case OldVoter:
		return policy == Replace && !r.Few
	case OldLearner:
		return policy != Refuse && !r.Answers
	case NewVoter:
		return false
	case Absent, NewLearner:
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
	RuleDuplicate        Rule = "another run has my URL"
	RulePoll             Rule = "a cluster runs, not asked"
	RuleDenied           Rule = "a cluster runs, access denied"
	RuleBehindSnapshot   Rule = "a cluster runs behind my snapshot"
	RuleDead             Rule = "a dead learner in the way"
	RuleRetryable        Rule = "a cluster runs, not now"
	RuleSeveral          Rule = "several clusters run"
	RuleWrongVersion     Rule = "the etcd here does not fit"
	RuleNewVoter         Rule = "a voter was added for me"
	RuleStaleDiscovery   Rule = "members that no record has yet"
	RuleUnknownMembers   Rule = "members that no record has"
	RuleLost             Rule = "my disk is lost"
	RuleFew              Rule = "too few voters to replace one"
	RuleTooManyLost      Rule = "lost, too few others have their disks"
	RuleOthersFirst      Rule = "removed, another lost voter is listed"
	RuleUnhealthy        Rule = "lost, the others are not steady"
	RuleGracePeriod      Rule = "lost, seen for too short a time"
	RuleQuota            Rule = "the quota here is too small"
	RuleReplaceLostVoter Rule = "lost, replaced"
	RuleLearnerRuns      Rule = "my learner runs elsewhere"
	RuleLearnerLost      Rule = "my learner's disk is lost"
	RuleLearnerRefuse    Rule = "my learner's disk is lost, refused"
	RuleTaken            Rule = "a learner was added for me"
	RuleUnlisted         Rule = "not listed"
	RuleAddLearner       Rule = "not listed, joins"

	RuleJoinOpenBarrier Rule = "joining, peers get no answer yet"
	RuleJoinPoll        Rule = "joining, the cluster not asked"
	RuleJoinDenied      Rule = "joining, access denied"
	RuleJoinRetryable   Rule = "joining, not now"
	RuleJoinBegan       Rule = "joining, its etcd has started"
	RuleJoinStarted     Rule = "joining, another etcd ran as me"
	RuleJoinGone        Rule = "joining, no longer listed"
	RuleCopyDatabase    Rule = "joining, reached, database not copied"
	RuleProved          Rule = "joining, reached"
	RuleLocalhost       Rule = "joining, members on localhost"
	RuleUnreached       Rule = "joining, not reached"
	RuleJoinWait        Rule = "joining, not reached yet"
)

// runningRows decide about an empty disk if a cluster runs.
func runningRows() []Row {
	theirs := all(on(DiskEmpty, DiskPrepared), anyPeer(runs))
	may := func(p ...IfRunning) cond {
		return func(in *Input) bool { return slices.Contains(p, in.Policy.IfRunning) }
	}
	mine := func(e Entry) cond { return func(in *Input) bool { return in.Running.Mine == e } }
	welcome := either(may(Join, Replace), cluster(func(r *Running) bool { return r.Invited }))
	wanted := either(welcome, anyPeer(listsMeAsLearner))
	seen := func(rule Rule, peers, out string, when cond, step Step, status exit.Status) Row {
		return rowOf(rule, "empty", peers, out, all(theirs, when), step, status, runs)
	}
	return []Row{
		seen(RuleVoterOwed, "an etcd lists me as a voter that was added and has not started, and has no quorum without me",
			"a human must decide",
			all(quorumNeedsMe, either(not(wanted), cluster(func(r *Running) bool { return r.Retryable }))), StepRefuse, exit.Unsafe),
		seen(RuleRunning,
			"an etcd outside the roster that I propose; `--if-running=refuse`, and no etcd lists me as a learner that has not "+
				"started",
			"this disk does not belong to that cluster",
			not(wanted), StepRefuse, exit.Unsafe),
		seen(RuleDuplicate, "an etcd, and at my own URL another run of this member", "nothing is added: wait",
			func(in *Input) bool { return in.View.Self == barrier.Duplicate }, StepWait, exit.Disagree),
		seen(RulePoll, "an etcd, not asked on its client port yet", "it is asked for its members",
			not(cluster(func(r *Running) bool { return r.Asked })), StepPoll, 0),
		seen(RuleSeveral, "etcds of several clusters", "wait: it is unknown which one is mine",
			cluster(func(r *Running) bool { return r.Several }), StepWait, exit.Unsafe),
		seen(RuleDenied, "the cluster requires a user or a certificate", "refused as a setting",
			cluster(func(r *Running) bool { return r.Denied }), StepRefuse, exit.Config),
		seen(RuleBehindSnapshot,
			"no discovery source; the cluster has most of my list, does not list me, and its revision is below that of my location's snapshot",
			"wait: [it has probably started empty](join.md#which-cluster-is-this-nodes)",
			cluster(func(r *Running) bool { return r.BehindSnapshot }), StepWait, exit.Unsafe),
		seen(RuleDead,
			"a discovered learner keeps this node out, and has not answered at its client and peer URLs for "+
				"`--replace-after` (at least 10 s)",
			"it has no vote: it is removed, and this node tries again",
			all(may(Join, Replace), cluster(func(r *Running) bool { return r.Dead })), StepRemoveLearner, 0),
		seen(RuleRetryable,
			"the cluster does not answer, has no quorum, or accepts no new member now; no setting here is known to be wrong",
			"wait",
			cluster(func(r *Running) bool { return r.Retryable && !r.WrongVersion && !r.Full }), StepWait, exit.Disagree),
		seen(RuleNewVoter, "my URL belongs to a voter that has not started", "a human must decide",
			mine(NewVoter), StepRefuse, exit.Unsafe),
		seen(RuleLost, "my URL belongs to a voter that has started; no `--if-running=replace`", "the disk of that member is lost",
			all(mine(OldVoter), not(may(Replace))), StepRefuse, exit.Unsafe),
		seen(RuleStaleDiscovery, "it lists members that discovery does not list, since a few seconds ago", "wait: discovery may be stale",
			cluster(func(r *Running) bool { return r.UnknownMembers && r.Recent }), StepWait, exit.Unusable),
		seen(RuleUnknownMembers, "it lists members that discovery does not list", "nothing is added",
			cluster(func(r *Running) bool { return r.UnknownMembers }), StepRefuse, exit.Unusable),
		seen(RuleWrongVersion, "the version of the etcd here does not fit the cluster's data", "refused as a setting",
			cluster(func(r *Running) bool { return r.WrongVersion }), StepRefuse, exit.Config),
		seen(RuleFew, "my URL belongs to a voter that has started, one of fewer than three", "nothing is removed",
			all(mine(OldVoter), cluster(func(r *Running) bool { return r.Few })), StepRefuse, exit.Unsafe),
		seen(RuleLearnerRuns, "my URL belongs to a learner that has started and answers", "it runs on another host",
			all(mine(OldLearner), cluster(func(r *Running) bool { return r.Answers })), StepRefuse, exit.Unsafe),
		seen(RuleLearnerRefuse, "my URL belongs to a learner that has started; `--if-running=refuse`", "the disk of that learner is lost",
			all(mine(OldLearner), not(may(Join, Replace))), StepRefuse, exit.Unsafe),
		seen(RuleUnlisted, "my URL is not in the member list; `--if-running=refuse`", "this disk does not belong to that cluster",
			all(mine(Absent), not(welcome)), StepRefuse, exit.Unsafe),
		seen(RuleQuota, "its database is larger than `quota-backend-bytes` here", "refused as a setting",
			cluster(func(r *Running) bool { return r.Full }), StepRefuse, exit.Config),
		seen(RuleTooManyLost, "my URL belongs to a voter that has started; more disks are lost, and the rest is no quorum or fewer than three",
			"nothing is removed: wait",
			all(mine(OldVoter), cluster((*Running).tooManyLost)), StepWait, exit.Disagree),
		seen(RuleUnhealthy,
			"my URL belongs to a voter that has started; it still answers, or another voter is neither healthy nor lost, lags "+
				"behind or does not connect to this node for it, or there is an alarm or a learner",
			"nothing is removed: wait",
			all(mine(OldVoter), not(cluster(func(r *Running) bool { return r.Healthy }))), StepWait, exit.Disagree),
		seen(RuleGracePeriod,
			"my URL belongs to a voter that has started, all others are healthy or lost; for less than `--replace-after`",
			"nothing is removed: wait",
			all(mine(OldVoter), not(cluster(func(r *Running) bool { return r.GraceElapsed }))), StepWait, exit.Disagree),
		seen(RuleReplaceLostVoter,
			"my URL belongs to a voter that has started, all others are healthy or lost; at two checks that were `--replace-after` "+
				"apart",
			"the old member is removed, a learner added and seeded",
			mine(OldVoter), StepAddLearner, 0),
		seen(RuleLearnerLost,
			"my URL belongs to a learner that has started and does not answer",
			"it has no vote: it is removed, added again and seeded",
			mine(OldLearner), StepAddLearner, 0),
		seen(RuleTaken,
			"my URL belongs to a learner that has not started, and its ID is not on this disk",
			"it is removed, even while a voter is down (it has no vote, and a lost disk may wait for its removal), added again and "+
				"seeded",
			mine(NewLearner), StepAddLearner, 0),
		seen(RuleOthersFirst, "this run has removed my voter less than 10 s ago, and another voter whose disk is lost is still listed",
			"wait: a learner would block the removal of that voter",
			cluster(func(r *Running) bool { return r.JustRemoved && r.OthersLost > 0 }), StepWait, exit.Disagree),
		seen(RuleAddLearner, "my URL is not in the member list", "added as a learner and seeded",
			always, StepAddLearner, 0),
	}
}

func cluster(f func(*Running) bool) cond { return func(in *Input) bool { return f(&in.Running) } }

// joiningRows decide about the seed of an added member on which no etcd has run.
func joiningRows() []Row {
	seen := func(rule Rule, peers, out string, when cond, step Step, status exit.Status) Row {
		return rowOf(rule, "seeded to join, pending", peers, out, all(on(DiskJoining), when), step, status)
	}
	return []Row{
		seen(RuleJoinOpenBarrier, "get no answer here yet", "this node starts to answer at this member's URL",
			not(asked), StepOpenBarrier, 0),
		seen(RuleJoinPoll, "not asked on their client port yet", "the cluster is asked for its members",
			not(cluster(func(r *Running) bool { return r.Asked })), StepPoll, 0),
		seen(RuleJoinDenied, "the cluster requires a user or a certificate", "refused as a setting",
			cluster(func(r *Running) bool { return r.Denied }), StepRefuse, exit.Config),
		seen(RuleJoinRetryable, "the cluster does not answer, or has no quorum", "wait; the seed stays",
			cluster(func(r *Running) bool { return r.Retryable || r.Several }), StepWait, exit.Disagree),
		seen(RuleJoinGone, "the cluster does not list its ID, or no longer", "the seed is moved aside; then the disk counts as empty",
			not(cluster(func(r *Running) bool { return r.OnDisk })), StepSetAside, 0),
		seen(RuleJoinBegan,
			"the cluster lists its ID as a learner that has started and does not answer, and this seed was released",
			"etcd starts with it as it is: it was ended before it had written anything",
			cluster(func(r *Running) bool { return r.Ours && r.Mine == OldLearner && !r.Answers }), StepKeep, 0),
		seen(RuleJoinStarted, "the cluster lists its ID as started, or as a voter", "a copy of this disk has run; this one must not",
			cluster(func(r *Running) bool { return r.Mine != NewLearner }), StepRefuse, exit.Unsafe),
		seen(RuleLocalhost, "members that connect here have localhost as their own peer URL", "the learner is removed, the seed moved aside",
			cluster(func(r *Running) bool { return r.Localhost }), StepGiveUp, exit.Unusable),
		seen(RuleCopyDatabase,
			"a quorum of them connects here for this ID, and one of them can give its database",
			"the seed is replaced by one with that database",
			cluster(func(r *Running) bool { return r.Proved && r.CanCopy }), StepCopy, 0),
		seen(RuleProved, "a quorum of them connects here for this ID", "released",
			cluster(func(r *Running) bool { return r.Proved }), StepRelease, 0),
		seen(RuleUnreached, "fewer than a quorum of them have connected here, in ten seconds", "the learner is removed, the seed moved aside",
			cluster(func(r *Running) bool { return r.Late }), StepGiveUp, exit.Unusable),
		seen(RuleJoinWait, "fewer than a quorum of them have connected here yet", "wait",
			always, StepWait, exit.Disagree),
	}
}

// listsMeAsLearner reports whether the peer is an etcd that lists a learner with this node's URLs
// which has not started. Somebody has then added this node.
func listsMeAsLearner(v *barrier.PeerView, in *Input) bool {
	me := in.View.Plan.Me()
	return runs(v, in) && slices.ContainsFunc(v.Last.Members, func(l barrier.Member) bool {
		return l.Learner && !l.Started && l.Name == "" && hosturl.Same(l.PeerURLs, me.PeerURLs)
	})
}
