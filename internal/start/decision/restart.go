package decision

import (
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/verdict"
)

// Restart is the state of the check that asks the peers before etcd opens existing data. The zero
// value lets etcd start.
type Restart struct {
	MustAskPeers bool // the peers must be asked first
	Verdict      verdict.Verdict
	Rejoin       Rejoin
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
		rowOf(RuleRestartAsk, "data, also of a removed member that may join again", "not asked yet; `--restart-check=all`",
			"they are asked once, see [the restart check](restart.md)",
			all(anyData, func(in *Input) bool { return in.Restart.MustAskPeers }), StepAskPeers, 0),
		rowOf(RuleCopyCached, "data", "this member answers at its own URL, for less than the records' TTL", "they are asked again",
			all(data, found(verdict.Duplicate), cacheMayExpire), StepAwaitDiscovery, 0),
		rowOf(RuleCopyRuns, "data", "this member answers at its own URL", "a copy of the disk",
			all(data, found(verdict.Duplicate)), StepRefuse, exit.Foreign),
		rowOf(RuleRejoin, "data", "the removal of this member is proven, a quorum reports it, and it may join again",
			"the data is moved aside; then the disk counts as empty",
			all(anyData, found(verdict.Removed), rejoin(RejoinNow)), StepSetAside, 0),
		rowOf(RuleRejoinWait, "data", "this member is reported as removed; a majority, discovery or `--replace-after` is awaited", "wait",
			all(anyData, found(verdict.Removed), rejoin(RejoinLater)), StepWait, exit.Disagree),
		rowOf(RuleRemovedWhileDown, "data", "this member was removed, and may not join again", "nothing is touched",
			all(data, found(verdict.Removed)), StepRefuse, exit.Foreign),
		rowOf(RuleRolledBackReplace, "a released seed that has never run", "this member is listed as started; `--if-running=replace`",
			"the seed is moved aside; then the disk counts as empty",
			all(data, found(verdict.RolledBack), rejoin(RejoinNow)), StepSetAside, 0),
		rowOf(RuleRolledBack, "a released seed that has never run", "this member is listed as started", "the disk of that member is lost",
			all(data, found(verdict.RolledBack)), StepRefuse, exit.Unsafe),
		rowOf(RuleClusterReplaced, "data", "another cluster has taken this node's place", "the data stays, with a note of that cluster",
			all(data, found(verdict.Replaced)), StepRefuse, exit.Foreign),
	}
}
