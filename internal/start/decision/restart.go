package decision

import (
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/verdict"
)

// Restart is the state of the check that asks the peers before etcd opens existing data. The zero
// value lets etcd start.
type Restart struct {
	MustAwaitVoters bool // a pod restarts, and has not waited for the other voters yet
	MustAskPeers    bool // the peers must be asked first
	Verdict         verdict.Verdict
	Rejoin          Rejoin
}

// Rejoin says whether data that can never run again may be moved aside, so that the node joins anew.
type Rejoin int

// The values of Rejoin.
const (
	RejoinNever Rejoin = iota // --if-running does not allow it, or a precondition is not met
	RejoinLater               // a majority, discovery or --replace-after is awaited
	RejoinNow                 // all preconditions are met
)

// The rows of a restart.
const (
	RuleRestartAsk        Rule = "data, peers not asked"
	RuleCopyCached        Rule = "runs elsewhere, DNS may be stale"
	RuleCopyRuns          Rule = "runs elsewhere"
	RuleRejoin            Rule = "removed, joins again"
	RuleRejoinWait        Rule = "removed, joins again later"
	RuleRemovedWhileDown  Rule = "removed while down"
	RuleRolledBackReplace Rule = "rolled back, counts as lost"
	RuleRolledBack        Rule = "rolled back"
	RuleClusterReplaced   Rule = "replaced by another cluster"
)

// restartRows act on the result of package verdict.
func restartRows() []Row {
	data := diskIs(DiskUsedWhilePending, DiskMemberData)
	anyData := diskIs(DiskUsedWhilePending, DiskMemberData, DiskRemoved)
	found := func(v verdict.Verdict) cond { return func(in *Input) bool { return in.Restart.Verdict == v } }
	rejoin := func(r Rejoin) cond { return func(in *Input) bool { return in.Restart.Rejoin == r } }
	return []Row{
		{
			Rule: RuleRestartAsk, when: all(anyData, func(in *Input) bool { return in.Restart.MustAskPeers }), Step: StepAskPeers,
			disk: "data, also of a removed member that may join again", peers: "not asked yet; `--restart-check=all`",
			outcome: "they are asked once, see docs/design/restart.md",
		},
		{
			Rule: RuleCopyCached, when: all(data, found(verdict.Duplicate), cacheMayExpire), Step: StepAwaitDiscovery,
			disk: "data", peers: "this member answers at its own URL, for less than the records' TTL", outcome: "they are asked again",
		},
		{
			Rule: RuleCopyRuns, when: all(data, found(verdict.Duplicate)), Step: StepRefuse, Status: exit.Foreign,
			disk: "data", peers: "this member answers at its own URL", outcome: "a copy of the disk",
		},
		{
			Rule: RuleRejoin, when: all(anyData, found(verdict.Removed), rejoin(RejoinNow)), Step: StepSetAside,
			disk: "data", peers: "the removal of this member is proven, a quorum reports it, and it may join again",
			outcome: "the data is moved aside; then the disk counts as empty",
		},
		{
			Rule: RuleRejoinWait, when: all(anyData, found(verdict.Removed), rejoin(RejoinLater)), Step: StepWait, Status: exit.Disagree,
			disk: "data", peers: "this member is reported as removed; a majority, discovery or `--replace-after` is awaited",
			outcome: "wait",
		},
		{
			Rule: RuleRemovedWhileDown, when: all(data, found(verdict.Removed)), Step: StepRefuse, Status: exit.Foreign,
			disk: "data", peers: "this member was removed, and may not join again", outcome: "nothing is touched",
		},
		{
			Rule: RuleRolledBackReplace, when: all(data, found(verdict.RolledBack), rejoin(RejoinNow)), Step: StepSetAside,
			disk: "a released seed that has never run", peers: "this member is listed as started; `--if-running=replace`",
			outcome: "the seed is moved aside; then the disk counts as empty",
		},
		{
			Rule: RuleRolledBack, when: all(data, found(verdict.RolledBack)), Step: StepRefuse, Status: exit.Unsafe,
			disk: "a released seed that has never run", peers: "this member is listed as started",
			outcome: "the disk of that member is lost",
		},
		{
			Rule: RuleClusterReplaced, when: all(data, found(verdict.Replaced)), Step: StepRefuse, Status: exit.Foreign,
			disk: "data", peers: "another cluster has taken this node's place", outcome: "the data stays, with a note of that cluster",
		},
	}
}
