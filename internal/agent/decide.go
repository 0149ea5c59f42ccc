package agent

import (
	"slices"
	"sync"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/exit"
)

// Disk is the state of a data directory, for a decision.
type Disk int

// What a data directory has.
const (
	DiskEmpty      Disk = iota // no data of etcd, and no disk ID
	DiskPrepared               // a disk ID and nothing more
	DiskPending                // a seed that is bound to a roster and not released; no etcd has run on it
	DiskFirst                  // the same of the first edition, without a roster
	DiskJoining                // the pending seed of a member that a running cluster has added; no etcd has run on it
	DiskReleased               // a seed that this run has released
	DiskUsed                   // a pending seed, but an etcd has run on it
	DiskOurs                   // complete data that name their member
	DiskUnnamed                // complete data without an entry for their own member
	DiskRemoved                // the data of a member that was removed
	DiskPackage                // the one-member cluster of a distribution's package, although more members are expected
	DiskOtherToken             // a pending seed for another initial-cluster-token
	DiskReborn                 // a bound new birth beside its data, which it will replace (see Reborn)
	DiskDamaged                // half-written, mixed or corrupt data
)

// Records is what discovery says about a directory that has data.
type Records int

// What discovery has said.
const (
	RecordsUnasked Records = iota // it was not asked yet
	RecordsSilent                 // no complete answer; a restart does not need one
	RecordsMine                   // this node has the name that is in the data
	RecordsOther                  // this node has another member's name
	RecordsNobody                 // the answer is complete and does not have this node
)

// Policy is what the operator has set for births.
type Policy struct {
	AskNobody bool      // --bootstrap-quorum=none
	Without   []string  // the members that a roster leaves out
	Existing  bool      // initial-cluster-state: existing in etcd's configuration
	IfRunning IfRunning // what an empty disk does if its cluster runs; "" is Refuse
}

// Input is everything that a decision is made from.
type Input struct {
	Disk      Disk
	Records   Records
	Cached    bool // records without this node may come from a cache, and there is time to ask again
	Members   int  // of the plan; 0 while it is unknown
	Policy    Policy
	Unmarked  bool // its volume lacks the file that --require-mark names, and may not be mounted yet
	Restoring bool // the new cluster starts with a snapshot that was not read here yet
	Asked     bool // View comes from a round after the last step
	View      barrier.View
	Running   Running // what the cluster that is in View says
	Expired   bool    // --timeout has passed
}

// Step is what to do next.
type Step int

// The steps.
const (
	StepWait         Step = iota // waits a moment and looks again
	StepFind                     // asks discovery
	StepOpenBarrier              // starts to answer the peers, and to ask them
	StepProbe                    // asks which process answers at this member's own URL
	StepAwaitRecords             // waits until caches may have newer records
	StepStage                    // reads the snapshot that the new cluster starts with
	StepPrepare                  // gives the disk its ID
	StepCommit                   // writes the seed, bound to the roster and marked as pending
	StepSeedAlone                // writes the seed without the mark and waits for no other member
	StepRelease                  // removes the mark
	StepConsult                  // asks the running cluster on its client port
	StepAdmit                    // adds this node as a learner, in place of the member that has its URLs if there is one, and writes its seed
	StepFeed                     // reads another member's database and puts it into the seed
	StepClear                    // removes a dead learner that keeps this node out
	StepSetAside                 // moves the seed of a learner aside if the cluster does not list it
	StepGiveUp                   // removes the learner, moves its seed aside, and refuses
	StepRevoke                   // puts the mark back, and refuses
	StepKeep                     // hands over the directory as it is: etcd may start
	StepRefuse                   // changes nothing and exits with Outcome.Status
)

func (s Step) String() string {
	return [...]string{"wait", "find", "open barrier", "probe", "await records", "stage", "prepare", "commit", "seed alone", "release", "consult", "admit", "feed", "clear", "set aside", "give up", "revoke", "keep", "refuse"}[s]
}

// Outcome is the result of Decide.
type Outcome struct {
	Step   Step
	Status exit.Status // of StepRefuse, StepRevoke and StepGiveUp
	Rule   Rule        // the row of the table that matched
	// Peers are the peers that the row is about: those that are missing, or those that run.
	Peers []barrier.PeerView
}

// Rule names a row of the decision table.
type Rule string

// The rows, in the order in which they are checked.
const (
	RuleReborn       Rule = "a rebirth to finish"
	RuleDamaged      Rule = "damaged"
	RuleRemovedDisk  Rule = "data of a removed member"
	RuleUnnamed      Rule = "a member without a name yet"
	RulePackage      Rule = "cluster started by a package"
	RuleOtherToken   Rule = "pending for another token"
	RulePendingNone  Rule = "pending, no peer asked"
	RuleFirstNone    Rule = "first edition, no peer asked"
	RuleRecords      Rule = "records not asked"
	RuleForeignDisk  Rule = "another member's data"
	RuleNobodyProbe  Rule = "not in the records, own URL not asked"
	RuleNobodyCached Rule = "not in the records, which may be old"
	RuleNobodyTwice  Rule = "not in the records, own URL taken"
	RuleKeep         Rule = "ours"
	RuleContradicted Rule = "released, contradicted"
	RuleHandOver     Rule = "released"
	RulePendingAsk   Rule = "pending, peers not asked"
	RuleReplaced     Rule = "another etcd ran as me"
	RuleRemoved      Rule = "removed meanwhile"
	RuleAllBound     Rule = "all disks are bound"
	RuleReleased     Rule = "a peer is released"
	RuleUnstarted    Rule = "my cluster runs and waits for me"
	RuleOtherRuns    Rule = "pending, another cluster runs"
	RulePendingWait  Rule = "pending, some are missing"
	RuleUnmarked     Rule = "no mark"
	RulePlan         Rule = "plan not known"
	RuleNone         Rule = "nobody asked"
	RuleStageAlone   Rule = "one member, snapshot not read"
	RuleAlone        Rule = "one member"
	RuleWithout      Rule = "--without has a wrong name or too many"
	RuleAsk          Rule = "peers not asked"
	RuleOwnEtcd      Rule = "an etcd at my own URL"
	RuleRunning      Rule = "a cluster runs"
	RuleExisting     Rule = "existing, no cluster runs"
	RuleToJoin       Rule = "existing, no cluster runs yet"
	RuleEarly        Rule = "released with my disk, beside an etcd"
	RuleCopied       Rule = "a copy of my disk was bound"
	RuleBornWithout  Rule = "born without this disk"
	RuleShared       Rule = "one disk, two members"
	RuleStage        Rule = "snapshot not read"
	RuleAllAgree     Rule = "all propose one roster"
	RuleAllThere     Rule = "all are there"
	RuleWait         Rule = "some are missing"
)

// row is one row of the decision table: in words, for the documentation, and in code.
type row struct {
	rule             Rule
	disk, peers, out string
	when             cond
	step             Step
	status           exit.Status // of StepRefuse, and of StepWait after the timeout
	about            []peerCond
}

// rowOf has the words of a row in its first line and the code in its second.
func rowOf(rule Rule, disk, peers, out string,
	when cond, step Step, status exit.Status, about ...peerCond,
) row {
	return row{rule, disk, peers, out, when, step, status, about}
}

// Decide is the whole decision: the first matching row.
func Decide(in Input) Outcome { return decide(allRows(), &in) }

var allRows = sync.OnceValue(table) //nolint:gochecknoglobals // a table that never changes

func decide(rows []row, in *Input) Outcome {
	for i := range rows {
		r := &rows[i]
		if !r.when(in) {
			continue
		}
		out := Outcome{Step: r.step, Rule: r.rule}
		switch {
		case r.step == StepRefuse || r.step == StepRevoke || r.step == StepGiveUp:
			out.Status = r.status
		case r.step == StepWait && in.Expired:
			out.Step, out.Status = StepRefuse, r.status
		}
		for j := range in.View.Peers {
			p := &in.View.Peers[j]
			if slices.ContainsFunc(r.about, func(about peerCond) bool { return about(p, in) }) {
				out.Peers = append(out.Peers, *p)
			}
		}
		return out
	}
	return Outcome{Step: StepRefuse, Status: exit.Bug}
}

func table() []row {
	return slices.Concat(dataRows(), releasedRows(), pendingRows(), joiningRows(), emptyRows())
}

// dataRows decide without asking a peer.
func dataRows() []row {
	return []row{
		rowOf(RuleReborn, "any, with a new birth of the cluster bound beside it (`rescue --rebirth`)", "not asked", "the rebirth must be finished; nothing is touched",
			on(DiskReborn), StepRefuse, exit.Unsafe),
		rowOf(RuleDamaged, "half-written, mixed or corrupt", "not asked", "nothing is touched",
			on(DiskDamaged), StepRefuse, exit.Damaged),
		rowOf(RuleRemovedDisk, "of a member that was removed", "not asked", "nothing is touched",
			on(DiskRemoved), StepRefuse, exit.Foreign),
		rowOf(RuleUnnamed, "of a member that has not caught up and has no name yet", "not asked", "nothing is touched",
			on(DiskUnnamed), StepRefuse, exit.Foreign),
		rowOf(RulePackage, "the one-member cluster of a distribution's package, where more members are expected", "not asked", "nothing is touched",
			on(DiskPackage), StepRefuse, exit.Foreign),
		rowOf(RuleOtherToken, "pending for another initial-cluster-token", "not asked", "nothing is touched",
			on(DiskOtherToken), StepRefuse, exit.Foreign),
		rowOf(RulePendingNone, "pending, bound to a roster", "not asked: `--bootstrap-quorum=none`", "refused as a setting",
			all(on(DiskPending), askNobody), StepRefuse, exit.Config),
		rowOf(RuleFirstNone, "pending, of the first edition", "not asked: `--bootstrap-quorum=none`", "released",
			all(on(DiskFirst), askNobody), StepRelease, 0),
		rowOf(RuleRecords, "pending, or data", "not asked; discovery not asked either", "discovery is asked, for two seconds at most",
			all(on(DiskPending, DiskFirst, DiskJoining, DiskUsed, DiskOurs), records(RecordsUnasked)), StepFind, 0),
		rowOf(RuleForeignDisk, "pending, or data; discovery names another member for this node", "not asked", "nothing is touched",
			all(on(DiskPending, DiskFirst, DiskJoining, DiskUsed, DiskOurs), records(RecordsOther)), StepRefuse, exit.Foreign),
		rowOf(RuleNobodyProbe, "data; discovery is complete and does not have this node", "not asked", "this member's own URL is asked",
			all(on(DiskUsed, DiskOurs), records(RecordsNobody), not(asked)), StepProbe, 0),
		rowOf(RuleNobodyCached, "data; discovery is complete and does not have this node, for less than the records' TTL", "at this member's own URL: an etcd of its cluster, or another run of this member", "a cache may have old records: they are asked again",
			all(on(DiskUsed, DiskOurs), records(RecordsNobody), taken, func(in *Input) bool { return in.Cached && !in.Expired }), StepAwaitRecords, 0),
		rowOf(RuleNobodyTwice, "data; discovery is complete and does not have this node", "at this member's own URL: an etcd of its cluster, or another run of this member", "a copy of the disk, or two machines",
			all(on(DiskUsed, DiskOurs), records(RecordsNobody), taken), StepRefuse, exit.Foreign),
		rowOf(RuleKeep, "data (with a warning if the seed was pending: etcd was started before the release)", "not asked", "etcd starts with it as it is",
			on(DiskUsed, DiskOurs), StepKeep, 0),
	}
}

// releasedRows check once more after the release.
func releasedRows() []row {
	return []row{
		rowOf(RuleContradicted, "just released", "an etcd of my cluster lists me as started, or at my own URL another run is bound to my roster", "the mark is put back: a copy of this disk runs",
			all(on(DiskReleased), either(anyPeer(is(barrier.Started)), twin)), StepRevoke, exit.Unsafe, is(barrier.Started)),
		rowOf(RuleHandOver, "just released", "anything else, also no answer", "handed over",
			on(DiskReleased), StepKeep, 0),
	}
}

// pendingRows decide whether to release a seed.
func pendingRows() []row {
	pending := on(DiskPending, DiskFirst)
	return []row{
		rowOf(RulePendingAsk, "pending", "not asked yet", "they are asked",
			all(pending, not(asked)), StepOpenBarrier, 0),
		rowOf(RuleReplaced, "pending", "an etcd of my cluster lists **me** as started", "a copy of this disk has run; this one must not",
			all(pending, anyPeer(is(barrier.Started))), StepRefuse, exit.Unsafe, is(barrier.Started)),
		rowOf(RuleRemoved, "pending", "an etcd of my cluster does not list me, and lists members that have published", "it was removed meanwhile; it joins again by `member add`",
			all(pending, anyPeer(is(barrier.Removed))), StepRefuse, exit.Unsafe, is(barrier.Removed)),
		rowOf(RuleAllBound, "pending", "all other disks of my roster are bound to it", "released",
			all(on(DiskPending), eachPeer(eitherPeer(outside, bound))), StepRelease, 0),
		rowOf(RuleReleased, "pending", "one peer is released under my cluster ID", "released",
			all(on(DiskPending), anyPeer(letsGo)), StepRelease, 0, letsGo),
		rowOf(RuleUnstarted, "pending", "an etcd of my cluster lists me as not started: twice with a second between, or once where all others have published", "released",
			all(pending, anyPeer(waitsForMe)), StepRelease, 0, waitsForMe),
		rowOf(RuleOtherRuns, "pending", "an etcd of another cluster", "wait: my roster cannot be completed",
			all(pending, anyPeer(is(barrier.Runs))), StepWait, exit.Unsafe, is(barrier.Runs)),
		rowOf(RulePendingWait, "pending", "any other", "wait; the seed stays",
			pending, StepWait, exit.Disagree, awaitedBound),
	}
}

// emptyRows decide whether to give a disk its ID, and whether to seed it.
func emptyRows() []row {
	empty := on(DiskEmpty, DiskPrepared)
	single := func(in *Input) bool { return in.Members == 1 }
	existing := func(in *Input) bool { return in.Policy.Existing }
	joins := func(in *Input) bool { return in.Policy.IfRunning == Join || in.Policy.IfRunning == Replace }
	return slices.Concat([]row{
		rowOf(RuleUnmarked, "empty, and without the file that `--require-mark` names", "not asked", "wait: the volume may be mounted later",
			all(empty, func(in *Input) bool { return in.Unmarked }), StepWait, exit.Unsafe),
		rowOf(RulePlan, "empty", "not asked; the members are not known", "discovery is asked until it is complete",
			all(empty, func(in *Input) bool { return in.Members == 0 }), StepFind, 0),
		rowOf(RuleNone, "empty", "not asked: `--bootstrap-quorum=none`", "seeded with the cluster ID that etcd computes",
			all(empty, askNobody, not(existing)), StepSeedAlone, 0),
		rowOf(RuleStageAlone, "empty; a snapshot must be restored and was not read yet", "N = 1: there are no other members", "it is read and stored beside the data",
			all(empty, single, restoring, not(existing)), StepStage, 0),
		rowOf(RuleAlone, "empty", "N = 1: there are no other members", "seeded as a new cluster of one member",
			all(empty, single, not(existing)), StepSeedAlone, 0),
		rowOf(RuleWithout, "empty", "`--without` names more than a minority, this member, or a member that is not in the plan", "refused as a setting",
			all(empty, badWithout), StepRefuse, exit.Config),
		rowOf(RuleAsk, "empty", "not asked yet", "they are asked",
			all(empty, not(asked)), StepOpenBarrier, 0),
		rowOf(RuleOwnEtcd, "empty", "an etcd at my own URL", "another etcd runs as this member",
			all(empty, ownEtcd), StepRefuse, exit.Unsafe, runs),
	}, runningRows(), []row{
		rowOf(RuleExisting, "empty", "no etcd, and `initial-cluster-state: existing` without `--if-running`", "a new cluster is never started",
			all(empty, existing, not(joins)), StepRefuse, exit.Unsafe, awaitedEtcd),
		rowOf(RuleToJoin, "empty", "no etcd, and `initial-cluster-state: existing` with `--if-running`", "wait: a new cluster is never started",
			all(empty, existing), StepWait, exit.Disagree, awaitedEtcd),
		rowOf(RuleEarly, "empty, with a disk ID", "one peer is released under a roster with **my** disk, and an etcd of that roster runs", "wait: that etcd may have been started on a pending seed",
			all(on(DiskPrepared), anyPeer(releasedWith), anyPeer(ofMyRoster)), StepWait, exit.Unsafe, releasedWith),
		rowOf(RuleCopied, "empty, with a disk ID", "one peer is released under a roster with **my** disk", "a copy of this disk is bound",
			all(on(DiskPrepared), anyPeer(releasedWith)), StepRefuse, exit.Unsafe, releasedWith),
		rowOf(RuleBornWithout, "empty", "one peer is released under a roster without my disk", "the cluster started without this disk",
			all(empty, anyPeer(is(barrier.IsReleased))), StepRefuse, exit.Unsafe, is(barrier.IsReleased)),
		rowOf(RuleShared, "empty, with a disk ID", "two members have one disk ID", "the members share a directory, or one disk is a copy",
			all(on(DiskPrepared), shared), StepRefuse, exit.Config),
		rowOf(RuleStage, "empty; a snapshot must be restored and was not read yet", "anything else: no etcd runs, no peer is released", "it is read and stored beside the data; the members agree only after that",
			all(empty, restoring), StepStage, 0),
		rowOf(RuleAllAgree, "empty, with a disk ID", "each other member of my proposal is prepared and proposes the same disks and the same runs, or is bound to it", "seeded and bound to it, pending",
			all(on(DiskPrepared), complete, eachPeer(eitherPeer(leftOut, agreed))), StepCommit, 0),
		rowOf(RuleAllThere, "empty, without an ID", "each other member is an agent with my plan (or named by `--without`)", "the disk gets its ID",
			all(on(DiskEmpty), eachPeer(eitherPeer(leftOut, there))), StepPrepare, 0),
		rowOf(RuleWait, "empty", "anything else: no answer, unknown, another plan, another proposal", "wait",
			empty, StepWait, exit.Disagree, awaited),
	})
}

type (
	cond     = func(*Input) bool
	peerCond = func(*barrier.PeerView, *Input) bool
)

func on(disks ...Disk) cond {
	return func(in *Input) bool { return slices.Contains(disks, in.Disk) }
}

func records(r Records) cond { return func(in *Input) bool { return in.Records == r } }

func all(conds ...cond) cond {
	return func(in *Input) bool {
		for _, c := range conds {
			if !c(in) {
				return false
			}
		}
		return true
	}
}

func either(a, b cond) cond { return func(in *Input) bool { return a(in) || b(in) } }

func not(c cond) cond { return func(in *Input) bool { return !c(in) } }

func always(*Input) bool { return true }

func asked(in *Input) bool { return in.Asked }

func restoring(in *Input) bool { return in.Restoring }

func askNobody(in *Input) bool { return in.Policy.AskNobody }

// taken reports whether another process answers at this member's own URL as this member.
func taken(in *Input) bool {
	return slices.Contains([]barrier.Standing{barrier.Double, barrier.Vague, barrier.Unstarted, barrier.Started, barrier.Removed}, in.View.Self)
}

// twin reports whether another run that is bound to my roster answers at my own URL.
func twin(in *Input) bool {
	return in.View.Self == barrier.Double && in.View.Roster != nil && in.View.SelfLast.Answer.Roster.Equal(in.View.Roster)
}

// ownEtcd reports whether an etcd answers at my own URL, although none runs here.
func ownEtcd(in *Input) bool { return in.View.Self.Etcd() }

// complete reports whether my proposal has a disk for every seat.
func complete(in *Input) bool { return in.View.Roster != nil }

func shared(in *Input) bool {
	_, _, found := in.View.Roster.Shared()
	return found
}

func anyPeer(p peerCond) cond {
	return func(in *Input) bool {
		for i := range in.View.Peers {
			if p(&in.View.Peers[i], in) {
				return true
			}
		}
		return false
	}
}

// eachPeer is true only if the view has every peer of the plan.
func eachPeer(p peerCond) cond {
	return func(in *Input) bool {
		missed := anyPeer(func(v *barrier.PeerView, in *Input) bool { return !p(v, in) })
		return len(in.View.Peers) == in.Members-1 && !missed(in)
	}
}

func eitherPeer(a, b peerCond) peerCond {
	return func(v *barrier.PeerView, in *Input) bool { return a(v, in) || b(v, in) }
}

func is(s barrier.Standing) peerCond {
	return func(v *barrier.PeerView, _ *Input) bool { return v.Now == s }
}

// runs reports an etcd that does not belong to the roster that I propose.
func runs(v *barrier.PeerView, _ *Input) bool { return v.Now.Etcd() && !v.Counted }

// there reports an agent with my plan that is not released yet.
func there(v *barrier.PeerView, _ *Input) bool {
	return v.Now.Agrees() && v.Now != barrier.IsReleased
}

// ofMyRoster reports an etcd of the roster that I propose: it was started on a pending seed, or that
// birth is over.
func ofMyRoster(v *barrier.PeerView, _ *Input) bool { return v.Counted }

func agreed(v *barrier.PeerView, _ *Input) bool { return v.Agreed }

func leftOut(v *barrier.PeerView, _ *Input) bool { return v.LeftOut }

// outside reports whether my roster has no seat for that peer.
func outside(v *barrier.PeerView, in *Input) bool {
	return in.View.Roster.Disk(v.Member.ID) == ""
}

func bound(v *barrier.PeerView, _ *Input) bool { return v.Bound }

// letsGo reports whether that peer is released under my cluster ID now.
func letsGo(v *barrier.PeerView, in *Input) bool {
	return v.Now == barrier.IsReleased && v.Last.Answer.Roster.Equal(in.View.Roster)
}

func waitsForMe(v *barrier.PeerView, _ *Input) bool {
	return v.Now == barrier.Unstarted && v.Firm
}

// releasedWith reports whether that peer is released under a roster that has my disk.
func releasedWith(v *barrier.PeerView, in *Input) bool {
	return v.Now == barrier.IsReleased && v.Last.Answer.Roster.Disk(in.View.Plan.Self) == in.View.Disk
}

// awaitedEtcd reports whether a joining disk waits for that peer.
func awaitedEtcd(v *barrier.PeerView, _ *Input) bool { return !v.Now.Etcd() }

// awaited reports whether an empty disk waits for that peer.
func awaited(v *barrier.PeerView, in *Input) bool {
	if in.Disk == DiskPrepared {
		return !v.LeftOut && !v.Agreed
	}
	return !v.LeftOut && !there(v, in)
}

// awaitedBound reports whether a pending seed waits for that peer. A seed of the first edition
// has no roster: it waits for any of its members.
func awaitedBound(v *barrier.PeerView, in *Input) bool {
	return !v.Bound && (in.View.Roster == nil || !outside(v, in))
}

// badWithout reports more than a minority, or a name that is not another member's.
func badWithout(in *Input) bool {
	names := in.Policy.Without
	if len(names) > (in.Members-1)/2 {
		return true
	}
	others := in.View.Plan.Others()
	return slices.ContainsFunc(names, func(name string) bool {
		return !slices.ContainsFunc(others, func(m barrier.Member) bool { return m.Name == name })
	})
}
