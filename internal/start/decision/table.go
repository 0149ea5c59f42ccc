package decision

import (
	"slices"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
)

// Rule names a row of the decision table.
type Rule string

// The rows, in the order in which they are checked.
const (
	RuleRecovering          Rule = "a rebirth to finish"
	RuleDamaged             Rule = "damaged"
	RuleRemovedDisk         Rule = "data of a removed member"
	RuleUnnamed             Rule = "a member without a name yet"
	RulePackage             Rule = "cluster started by a package"
	RuleOtherToken          Rule = "pending for another token"
	RulePendingNone         Rule = "pending, no peer asked"
	RuleNoRosterNone        Rule = "first edition, no peer asked"
	RuleDiscover            Rule = "records not asked"
	RuleForeignDisk         Rule = "another member's data"
	RuleNobodyProbe         Rule = "not in the records, own URL not asked"
	RuleNobodyCached        Rule = "not in the records, which may be old"
	RuleNobodyTwice         Rule = "not in the records, own URL taken"
	RuleKeep                Rule = "ours"
	RuleContradicted        Rule = "released, contradicted"
	RuleHandOver            Rule = "released"
	RulePendingAsk          Rule = "pending, peers not asked"
	RuleRanOnCopy           Rule = "another etcd ran as me"
	RuleRemoved             Rule = "removed meanwhile"
	RuleAllCommitted        Rule = "all disks are bound"
	RuleReleased            Rule = "a peer is released"
	RuleUnstarted           Rule = "my cluster runs and waits for me"
	RuleOtherRuns           Rule = "pending, another cluster runs"
	RulePendingWait         Rule = "pending, some are missing"
	RuleUnmarked            Rule = "no mark"
	RulePlan                Rule = "plan not known"
	RuleUnlistedCaller      Rule = "a cluster outside the plan runs"
	RuleNone                Rule = "nobody asked"
	RuleOtherDataAlone      Rule = "one member, data in a subdirectory"
	RuleStageAlone          Rule = "one member, snapshot not read"
	RuleJustBootedAlone     Rule = "one member, just booted"
	RuleAlone               Rule = "one member"
	RuleWithout             Rule = "--without has a wrong name or too many"
	RuleAsk                 Rule = "peers not asked"
	RuleOwnEtcd             Rule = "an etcd at my own URL"
	RuleRunning             Rule = "a cluster runs"
	RuleSnapshotFirst       Rule = "the snapshot names the members"
	RuleExisting            Rule = "existing, no cluster runs"
	RuleToJoin              Rule = "existing, no cluster runs yet"
	RuleEarly               Rule = "released with my disk, beside an etcd"
	RuleDiskIDTaken         Rule = "a copy of my disk was bound"
	RuleBootstrappedWithout Rule = "born without this disk"
	RuleShared              Rule = "one disk, two members"
	RuleOtherData           Rule = "data in a subdirectory"
	RuleStage               Rule = "snapshot not read"
	RuleJustBooted          Rule = "just booted"
	RuleAllAgree            Rule = "all propose one roster"
	RuleAllThere            Rule = "all are there"
	RuleWait                Rule = "some are missing"
)

// NewTable returns a new copy of the whole table.
func NewTable() Table {
	return slices.Concat(dataRows(), releasedRows(), pendingRows(), joiningRows(), emptyRows())
}

// dataRows decide about a directory with data.
func dataRows() []Row {
	return slices.Concat([]Row{
		rowOf(RuleRecovering, "any, with a committed recovery next to it (`rescue --rebirth`)", "not asked",
			"the recovery must be finished; nothing is touched",
			on(DiskRecovering), StepRefuse, exit.Unsafe),
		rowOf(RuleDamaged, "half-written, mixed or corrupt", "not asked", "nothing is touched",
			on(DiskDamaged), StepRefuse, exit.Damaged),
		rowOf(RuleUnnamed, "of a member that has not caught up and has no name yet; with a discovery source", "not asked", "nothing is touched",
			on(DiskUnnamed), StepRefuse, exit.Foreign),
		rowOf(RulePackage, "the one-member cluster of a distribution's package, where more members are expected", "not asked",
			"nothing is touched",
			on(DiskPackage), StepRefuse, exit.Foreign),
		rowOf(RuleOtherToken, "pending for another initial-cluster-token", "not asked", "nothing is touched",
			on(DiskOtherToken), StepRefuse, exit.Foreign),
		rowOf(RulePendingNone, "pending, committed to a roster", "not asked: `--bootstrap-quorum=none`", "refused as a setting",
			all(on(DiskPending), askNobody), StepRefuse, exit.Config),
		rowOf(RuleNoRosterNone, "pending, without a roster", "not asked: `--bootstrap-quorum=none`", "released",
			all(on(DiskNoMetadata), askNobody), StepRelease, 0),
		rowOf(RuleDiscover, "pending, or data", "not asked; discovery not asked either", "discovery is asked, for 1.5 seconds at most",
			all(on(DiskPending, DiskNoMetadata, DiskJoining, DiskUsed, DiskOurs), discovered(DiscoveredUnasked)), StepFind, 0),
		rowOf(RuleForeignDisk, "pending, or data; discovery names another member for this node", "not asked",
			"nothing is touched; if DNS may be late, it was asked until the timeout, and the status is 34",
			all(on(DiskPending, DiskNoMetadata, DiskJoining, DiskUsed, DiskOurs), discovered(DiscoveredOther)), StepRefuse, exit.Foreign),
		rowOf(RuleNobodyProbe, "data; discovery is complete and does not have this node", "not asked", "this member's own URL is asked",
			all(on(DiskUsed, DiskOurs), discovered(DiscoveredNobody), not(asked)), StepProbe, 0),
		rowOf(RuleNobodyCached, "data; discovery is complete and does not have this node, for less than the records' TTL",
			"at this member's own URL: an etcd of its cluster, or another run of this member",
			"a cache may have old records: they are asked again",
			all(on(DiskUsed, DiskOurs), discovered(DiscoveredNobody), taken, func(in *Input) bool { return in.Cached && !in.Expired }),
			StepAwaitDiscovery, 0),
		rowOf(RuleNobodyTwice, "data; discovery is complete and does not have this node",
			"at this member's own URL: an etcd of its cluster, or another run of this member", "a copy of the disk, or two machines",
			all(on(DiskUsed, DiskOurs), discovered(DiscoveredNobody), taken), StepRefuse, exit.Foreign),
	}, restartRows(), []Row{
		rowOf(RuleRemovedDisk, "of a member that was removed", "not asked", "nothing is touched",
			on(DiskRemoved), StepRefuse, exit.Foreign),
		rowOf(RuleKeep, "data (with a warning if the seed was pending: etcd was started before the release)", "not asked",
			"etcd starts with it as it is",
			on(DiskUsed, DiskOurs), StepKeep, 0),
	})
}

// releasedRows check once more after the release.
func releasedRows() []Row {
	return []Row{
		rowOf(RuleContradicted, "just released",
			"an etcd of my cluster lists me as started, or at my own URL another run is committed to my roster",
			"the pending marker is put back: a copy of this disk runs",
			all(on(DiskReleased), either(anyPeer(is(barrier.Started)), duplicate)), StepRevoke, exit.Unsafe, is(barrier.Started)),
		rowOf(RuleHandOver, "just released", "anything else, also no answer", "handed over",
			on(DiskReleased), StepKeep, 0),
	}
}

// pendingRows decide whether to release a seed.
func pendingRows() []Row {
	pending := on(DiskPending, DiskNoMetadata)
	return []Row{
		rowOf(RulePendingAsk, "pending", "not asked yet", "they are asked",
			all(pending, not(asked)), StepOpenBarrier, 0),
		rowOf(RuleRanOnCopy, "pending", "an etcd of my cluster lists **me** as started", "a copy of this disk has run; this one must not",
			all(pending, anyPeer(is(barrier.Started))), StepRefuse, exit.Unsafe, is(barrier.Started)),
		rowOf(RuleRemoved, "pending", "an etcd of my cluster does not list me, and lists members that have published",
			"it was removed meanwhile; it joins again by `member add`",
			all(pending, anyPeer(is(barrier.Removed))), StepRefuse, exit.Unsafe, is(barrier.Removed)),
		rowOf(RuleAllCommitted, "pending", "all other disks of my roster are committed to it", "released",
			all(on(DiskPending), eachPeer(eitherPeer(outside, committed))), StepRelease, 0),
		rowOf(RuleReleased, "pending", "one peer is released under my cluster ID", "released",
			all(on(DiskPending), anyPeer(releasedAlike)), StepRelease, 0, releasedAlike),
		rowOf(RuleUnstarted, "pending",
			"an etcd of my cluster lists me as not started: twice with a second between, or once where all others have published", "released",
			all(pending, anyPeer(waitsForMe)), StepRelease, 0, waitsForMe),
		rowOf(RuleOtherRuns, "pending", "an etcd of another cluster", "wait: my roster cannot be completed",
			all(pending, anyPeer(is(barrier.OtherCluster))), StepWait, exit.Unsafe, is(barrier.OtherCluster)),
		rowOf(RulePendingWait, "pending", "any other", "wait; the seed stays",
			pending, StepWait, exit.Disagree, awaitedCommit),
	}
}

// emptyRows decide whether to give a disk its ID, and whether to seed it.
func emptyRows() []Row {
	empty := on(DiskEmpty, DiskPrepared)
	snapshotFirst := func(in *Input) bool { return in.SnapshotFirst }
	single := func(in *Input) bool { return in.Members == 1 && !in.SnapshotFirst }
	existing := func(in *Input) bool { return in.Policy.Existing }
	otherData := func(in *Input) bool { return in.OtherData }
	justBooted := func(in *Input) bool { return in.JustBooted }
	awaitsVolume := func(p *barrier.PeerView, _ *Input) bool { return p.AwaitsVolume() }
	joins := func(in *Input) bool {
		return in.Policy.IfRunning == Join || in.Policy.IfRunning == Replace || in.Policy.FromInitialCluster
	}
	return slices.Concat([]Row{
		rowOf(RuleUnmarked, "empty, and without the file that `--require-mark` names", "not asked", "wait: the volume may be mounted later",
			all(empty, func(in *Input) bool { return in.Unmarked }), StepWait, exit.Unsafe),
		rowOf(RulePlan, "empty", "not asked; the members are not known", "discovery is asked until it is complete",
			all(empty, func(in *Input) bool { return in.Members == 0 }), StepFind, 0),
		rowOf(RuleUnlistedCaller, "empty", "an etcd that the discovery source lacks has connected here, and lists this node's URL",
			"the plan is stale",
			all(empty, func(in *Input) bool { return in.UnlistedCaller }), StepRefuse, exit.Unsafe),
		rowOf(RuleNone, "empty", "not asked: `--bootstrap-quorum=none`", "seeded with the cluster ID that etcd computes",
			all(empty, askNobody, not(existing)), StepSeedAlone, 0),
		rowOf(RuleOtherDataAlone, "empty; a snapshot must be restored; the parent or a subdirectory has etcd data; no late volume is expected",
			"N = 1: there are no other members", "that data may be newer: nothing is restored",
			all(empty, single, not(existing), otherData, not(justBooted)), StepRefuse, exit.Unsafe),
		rowOf(RuleStageAlone, "empty; a snapshot must be restored and was not read yet", "N = 1: there are no other members",
			"it is read and stored beside the data",
			all(empty, single, restoring, not(existing)), StepStage, 0),
		rowOf(RuleJustBootedAlone,
			"empty; the snapshot is from a location, and [the machine has just booted](restore.md#when-a-restore-may-begin)",
			"N = 1: there are no other members", "wait, which does not count for `--timeout`: the volume may be mounted later",
			all(empty, single, not(existing), justBooted), StepWait, exit.Disagree),
		rowOf(RuleAlone, "empty", "N = 1: there are no other members", "seeded as a new cluster of one member",
			all(empty, single, not(existing)), StepSeedAlone, 0),
		rowOf(RuleWithout, "empty", "`--without` names more than a minority, this member, or a member that is not in the plan",
			"refused as a setting",
			all(empty, badWithout, not(snapshotFirst)), StepRefuse, exit.Config),
		rowOf(RuleAsk, "empty", "not asked yet", "they are asked",
			all(empty, not(asked)), StepOpenBarrier, 0),
		rowOf(RuleOwnEtcd, "empty", "an etcd at my own URL", "another etcd runs as this member",
			all(empty, ownEtcd), StepRefuse, exit.Unsafe, runs),
	}, clusterRows(), addedRows(), runningRows(), []Row{
		rowOf(RuleSnapshotFirst,
			"empty; a snapshot must be restored and was not read yet; no discovery source; a list of one, the state `existing`, "+
				"or a location without a `--size` that agrees with the list",
			"no etcd", "it is read, and [the members are chosen](restore.md#who-the-members-are); `existing` then ends if there are any",
			all(empty, snapshotFirst), StepStage, 0),
		rowOf(RuleExisting, "empty", "no etcd, and `initial-cluster-state: existing` without `--if-running`", "a new cluster is never started",
			all(empty, existing, not(joins)), StepRefuse, exit.Unsafe, awaitedEtcd),
		rowOf(RuleToJoin, "empty", "no etcd, and `initial-cluster-state: existing` with `--if-running` or without a discovery source",
			"wait: a new cluster is never started",
			all(empty, existing), StepWait, exit.Disagree, awaitedEtcd),
		rowOf(RuleEarly, "empty, with a disk ID", "one peer is released under a roster with **my** disk, and an etcd of that roster runs",
			"wait: that etcd may have been started on a pending seed",
			all(on(DiskPrepared), anyPeer(releasedWith), anyPeer(ofMyRoster)), StepWait, exit.Unsafe, releasedWith),
		rowOf(RuleDiskIDTaken, "empty, with a disk ID", "one peer is released under a roster with **my** disk",
			"a copy of this disk is committed",
			all(on(DiskPrepared), anyPeer(releasedWith)), StepRefuse, exit.Unsafe, releasedWith),
		rowOf(RuleBootstrappedWithout, "empty", "one peer is released under a roster without my disk", "the cluster started without this disk",
			all(empty, anyPeer(is(barrier.IsReleased))), StepRefuse, exit.Unsafe, is(barrier.IsReleased)),
		rowOf(RuleShared, "empty, with a disk ID", "two members have one disk ID", "the members share a directory, or one disk is a copy",
			all(on(DiskPrepared), shared), StepRefuse, exit.Config),
		rowOf(RuleOtherData, "empty; a snapshot must be restored; the parent or a subdirectory has etcd data",
			"no etcd runs, no peer is released", "wait: that data may be newer, so nothing is restored",
			all(empty, otherData), StepWait, exit.Unsafe),
		rowOf(RuleStage, "empty; a snapshot must be restored and was not read yet", "anything else: no etcd runs, no peer is released",
			"it is read and stored beside the data; the members agree only after that",
			all(empty, restoring), StepStage, 0),
		rowOf(RuleJustBooted, "empty; the snapshot is from a location",
			"this machine or a peer's [has just booted](restore.md#when-a-restore-may-begin)",
			"wait, which does not count for `--timeout`: the volume may be mounted later",
			all(empty, either(justBooted, anyPeer(awaitsVolume))), StepWait, exit.Disagree),
		rowOf(RuleAllAgree, "empty, with a disk ID",
			"each other member of my proposal is prepared and proposes the same disks and the same runs, or is committed to it",
			"seeded and committed to it, pending",
			all(on(DiskPrepared), complete, eachPeer(eitherPeer(leftOut, agreed))), StepCommit, 0),
		rowOf(RuleAllThere, "empty, without an ID", "each other member is an agent with my plan (or named by `--without`)",
			"the disk gets its ID",
			all(on(DiskEmpty), eachPeer(eitherPeer(leftOut, there))), StepPrepare, 0),
		rowOf(RuleWait, "empty", "anything else: no answer, unknown, another plan, another proposal", "wait",
			empty, StepWait, exit.Disagree, awaited),
	})
}
