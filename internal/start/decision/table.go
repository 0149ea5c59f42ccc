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
	RuleUnnamedMember       Rule = "a member without a name yet"
	RulePackageCluster      Rule = "cluster started by a package"
	RuleOtherToken          Rule = "pending for another token"
	RulePendingNoBarrier    Rule = "pending, no peer asked"
	RuleNoRosterNoBarrier   Rule = "first edition, no peer asked"
	RuleDiscover            Rule = "records not asked"
	RuleForeignDisk         Rule = "another member's data"
	RuleNoRecordProbe       Rule = "not in the records, own URL not asked"
	RuleNoRecordCached      Rule = "not in the records, which may be old"
	RuleNoRecordCopyRuns    Rule = "not in the records, own URL taken"
	RuleKeepData            Rule = "ours"
	RuleReleaseContradicted Rule = "released, contradicted"
	RuleHandOver            Rule = "released"
	RulePendingOpenBarrier  Rule = "pending, peers not asked"
	RuleRanOnCopy           Rule = "another etcd ran as me"
	RuleRemovedWhilePending Rule = "removed meanwhile"
	RuleAllCommitted        Rule = "all disks are bound"
	RulePeerReleased        Rule = "a peer is released"
	RuleListedAsUnstarted   Rule = "my cluster runs and waits for me"
	RuleOtherClusterRuns    Rule = "pending, another cluster runs"
	RulePendingWait         Rule = "pending, some are missing"
	RuleNoVolumeMarker      Rule = "no mark"
	RuleFindPlan            Rule = "plan not known"
	RuleUnlistedCaller      Rule = "a cluster outside the plan runs"
	RuleNoBarrier           Rule = "nobody asked"
	RuleOtherDataAlone      Rule = "one member, data in a subdirectory"
	RuleStageSnapshotAlone  Rule = "one member, snapshot not read"
	RuleJustBootedAlone     Rule = "one member, just booted"
	RuleSeedAlone           Rule = "one member"
	RuleBadWithoutFlag      Rule = "--without has a wrong name or too many"
	RuleOpenBarrier         Rule = "peers not asked"
	RuleEtcdAtOwnURL        Rule = "an etcd at my own URL"
	RuleClusterRuns         Rule = "a cluster runs"
	RuleSnapshotFirst       Rule = "the snapshot names the members"
	RuleStateExistingRefuse Rule = "existing, no cluster runs"
	RuleStateExistingWait   Rule = "existing, no cluster runs yet"
	RuleEtcdOnPendingSeed   Rule = "released with my disk, beside an etcd"
	RuleDiskIDTaken         Rule = "a copy of my disk was bound"
	RuleBootstrappedWithout Rule = "born without this disk"
	RuleSharedDiskID        Rule = "one disk, two members"
	RuleOtherData           Rule = "data in a subdirectory"
	RuleStageSnapshot       Rule = "snapshot not read"
	RuleJustBooted          Rule = "just booted"
	RuleAllAgree            Rule = "all propose one roster"
	RuleAllPeersPresent     Rule = "all are there"
	RuleWaitForPeers        Rule = "some are missing"
)

// NewTable returns a new copy of the whole table.
func NewTable() Table {
	return slices.Concat(dataRows(), releasedRows(), pendingRows(), joiningRows(), emptyRows())
}

// dataRows decide about a directory with data.
func dataRows() []Row {
	data := diskIs(DiskUsedWhilePending, DiskMemberData)
	pendingOrData := either(diskIs(DiskPending, DiskPendingNoRoster, DiskJoining), data)
	return slices.Concat([]Row{
		rowOf(RuleRecovering, "any, with a committed recovery next to it (`rescue --rebirth`)", "not asked",
			"the recovery must be finished; nothing is touched",
			diskIs(DiskRecovering), StepRefuse, exit.Unsafe),
		rowOf(RuleDamaged, "half-written, mixed or corrupt", "not asked", "nothing is touched",
			diskIs(DiskDamaged), StepRefuse, exit.Damaged),
		rowOf(RuleUnnamedMember, "of a member that has not caught up and has no name yet; with a discovery source", "not asked",
			"nothing is touched",
			diskIs(DiskUnnamed), StepRefuse, exit.Foreign),
		rowOf(RulePackageCluster, "the one-member cluster of a distribution's package, where more members are expected", "not asked",
			"nothing is touched",
			diskIs(DiskPackageCluster), StepRefuse, exit.Foreign),
		rowOf(RuleOtherToken, "pending for another initial-cluster-token", "not asked", "nothing is touched",
			diskIs(DiskOtherToken), StepRefuse, exit.Foreign),
		rowOf(RulePendingNoBarrier, "pending, committed to a roster", "not asked: `--bootstrap-quorum=none`", "refused as a setting",
			all(diskIs(DiskPending), noBarrier), StepRefuse, exit.Config),
		rowOf(RuleNoRosterNoBarrier, "pending, without a roster", "not asked: `--bootstrap-quorum=none`", "released",
			all(diskIs(DiskPendingNoRoster), noBarrier), StepRelease, 0),
		rowOf(RuleDiscover, "pending, or data", "not asked; discovery not asked either", "discovery is asked, for 1.5 seconds at most",
			all(pendingOrData, discovered(DiscoveredUnasked)), StepFind, 0),
		rowOf(RuleForeignDisk, "pending, or data; discovery names another member for this node", "not asked",
			"nothing is touched; if DNS may be late, it was asked until the timeout, and the status is 34",
			all(pendingOrData, discovered(DiscoveredAsOther)), StepRefuse, exit.Foreign),
		rowOf(RuleNoRecordProbe, "data; discovery is complete and does not have this node", "not asked", "this member's own URL is asked",
			all(data, discovered(DiscoveredWithoutSelf), not(peersAsked)), StepProbe, 0),
		rowOf(RuleNoRecordCached, "data; discovery is complete and does not have this node, for less than the records' TTL",
			"at this member's own URL: an etcd of its cluster, or another run of this member",
			"a cache may have old records: they are asked again",
			all(data, discovered(DiscoveredWithoutSelf), ownURLTaken, cacheMayExpire), StepAwaitDiscovery, 0),
		rowOf(RuleNoRecordCopyRuns, "data; discovery is complete and does not have this node",
			"at this member's own URL: an etcd of its cluster, or another run of this member", "a copy of the disk, or two machines",
			all(data, discovered(DiscoveredWithoutSelf), ownURLTaken), StepRefuse, exit.Foreign),
	}, restartRows(), []Row{
		rowOf(RuleRemovedDisk, "of a member that was removed", "not asked", "nothing is touched",
			diskIs(DiskRemoved), StepRefuse, exit.Foreign),
		rowOf(RuleKeepData, "data (with a warning if the seed was pending: etcd was started before the release)", "not asked",
			"etcd starts with it as it is",
			data, StepKeep, 0),
	})
}

// releasedRows check once more after the release.
func releasedRows() []Row {
	return []Row{
		rowOf(RuleReleaseContradicted, "just released",
			"an etcd of my cluster lists me as started, or at my own URL another run is committed to my roster",
			"the pending marker is put back: a copy of this disk runs",
			all(diskIs(DiskReleased), either(anyPeer(is(barrier.Started)), duplicateCommitted)), StepRevoke, exit.Unsafe, is(barrier.Started)),
		rowOf(RuleHandOver, "just released", "anything else, also no answer", "handed over",
			diskIs(DiskReleased), StepKeep, 0),
	}
}

// pendingRows decide whether to release a seed.
func pendingRows() []Row {
	pending := diskIs(DiskPending, DiskPendingNoRoster)
	return []Row{
		rowOf(RulePendingOpenBarrier, "pending", "not asked yet", "they are asked",
			all(pending, not(peersAsked)), StepOpenBarrier, 0),
		rowOf(RuleRanOnCopy, "pending", "an etcd of my cluster lists **me** as started", "a copy of this disk has run; this one must not",
			all(pending, anyPeer(is(barrier.Started))), StepRefuse, exit.Unsafe, is(barrier.Started)),
		rowOf(RuleRemovedWhilePending, "pending", "an etcd of my cluster does not list me, and lists members that have published",
			"it was removed meanwhile; it joins again by `member add`",
			all(pending, anyPeer(is(barrier.Removed))), StepRefuse, exit.Unsafe, is(barrier.Removed)),
		rowOf(RuleAllCommitted, "pending", "all other disks of my roster are committed to it", "released",
			all(diskIs(DiskPending), eachPeer(eitherPeer(outsideRoster, committed))), StepRelease, 0),
		rowOf(RulePeerReleased, "pending", "one peer is released under my cluster ID", "released",
			all(diskIs(DiskPending), anyPeer(releasedWithMyRoster)), StepRelease, 0, releasedWithMyRoster),
		rowOf(RuleListedAsUnstarted, "pending",
			"an etcd of my cluster lists me as not started: twice with a second between, or once where all others have published", "released",
			all(pending, anyPeer(listsMeAsUnstarted)), StepRelease, 0, listsMeAsUnstarted),
		rowOf(RuleOtherClusterRuns, "pending", "an etcd of another cluster", "wait: my roster cannot be completed",
			all(pending, anyPeer(is(barrier.OtherCluster))), StepWait, exit.Unsafe, is(barrier.OtherCluster)),
		rowOf(RulePendingWait, "pending", "any other", "wait; the seed stays",
			pending, StepWait, exit.Disagree, awaitedCommit),
	}
}

// emptyRows decide whether to give a disk its ID, and whether to seed it.
func emptyRows() []Row {
	empty := diskIs(DiskEmpty, DiskPrepared)
	membersFromSnapshot := func(in *Input) bool { return in.MembersFromSnapshot }
	single := func(in *Input) bool { return in.Members == 1 && !in.MembersFromSnapshot }
	existing := func(in *Input) bool { return in.Policy.StateExisting }
	otherData := func(in *Input) bool { return in.OtherData }
	justBooted := func(in *Input) bool { return in.JustBooted }
	awaitsVolume := func(p *barrier.PeerView, _ *Input) bool { return p.AwaitsVolume() }
	joins := func(in *Input) bool {
		return in.Policy.IfRunning == Join || in.Policy.IfRunning == Replace || in.Policy.FromInitialCluster
	}
	return slices.Concat([]Row{
		rowOf(RuleNoVolumeMarker, "empty, and without the file that `--require-mark` names", "not asked", "wait: the volume may be mounted later",
			all(empty, func(in *Input) bool { return in.NoVolumeMarker }), StepWait, exit.Unsafe),
		rowOf(RuleFindPlan, "empty", "not asked; the members are not known", "discovery is asked until it is complete",
			all(empty, func(in *Input) bool { return in.Members == 0 }), StepFind, 0),
		rowOf(RuleUnlistedCaller, "empty", "an etcd that the discovery source lacks has connected here, and lists this node's URL",
			"the plan is stale",
			all(empty, func(in *Input) bool { return in.UnlistedCaller }), StepRefuse, exit.Unsafe),
		rowOf(RuleNoBarrier, "empty", "not asked: `--bootstrap-quorum=none`", "seeded with the cluster ID that etcd computes",
			all(empty, noBarrier, not(existing)), StepSeedAlone, 0),
		rowOf(RuleOtherDataAlone, "empty; a snapshot must be restored; the parent or a subdirectory has etcd data; no late volume is expected",
			"N = 1: there are no other members", "that data may be newer: nothing is restored",
			all(empty, single, not(existing), otherData, not(justBooted)), StepRefuse, exit.Unsafe),
		rowOf(RuleStageSnapshotAlone, "empty; a snapshot must be restored and was not read yet", "N = 1: there are no other members",
			"it is read and stored beside the data",
			all(empty, single, snapshotUnread, not(existing)), StepStage, 0),
		rowOf(RuleJustBootedAlone,
			"empty; the snapshot is from a location, and [the machine has just booted](restore.md#when-a-restore-may-begin)",
			"N = 1: there are no other members", "wait, which does not count for `--timeout`: the volume may be mounted later",
			all(empty, single, not(existing), justBooted), StepWait, exit.Disagree),
		rowOf(RuleSeedAlone, "empty", "N = 1: there are no other members", "seeded as a new cluster of one member",
			all(empty, single, not(existing)), StepSeedAlone, 0),
		rowOf(RuleBadWithoutFlag, "empty", "`--without` names more than a minority, this member, or a member that is not in the plan",
			"refused as a setting",
			all(empty, badWithoutFlag, not(membersFromSnapshot)), StepRefuse, exit.Config),
		rowOf(RuleOpenBarrier, "empty", "not asked yet", "they are asked",
			all(empty, not(peersAsked)), StepOpenBarrier, 0),
		rowOf(RuleEtcdAtOwnURL, "empty", "an etcd at my own URL", "another etcd runs as this member",
			all(empty, etcdAtOwnURL), StepRefuse, exit.Unsafe, runsEtcd),
	}, clusterRows(), addedRows(), runningRows(), []Row{
		rowOf(RuleSnapshotFirst,
			"empty; a snapshot must be restored and was not read yet; no discovery source; a list of one, the state `existing`, "+
				"or a location without a `--size` that agrees with the list",
			"no etcd", "it is read, and [the members are chosen](restore.md#who-the-members-are); `existing` then ends if there are any",
			all(empty, membersFromSnapshot), StepStage, 0),
		rowOf(RuleStateExistingRefuse, "empty", "no etcd, and `initial-cluster-state: existing` without `--if-running`",
			"a new cluster is never started",
			all(empty, existing, not(joins)), StepRefuse, exit.Unsafe, awaitedEtcd),
		rowOf(RuleStateExistingWait, "empty", "no etcd, and `initial-cluster-state: existing` with `--if-running` or without a discovery source",
			"wait: a new cluster is never started",
			all(empty, existing), StepWait, exit.Disagree, awaitedEtcd),
		rowOf(RuleEtcdOnPendingSeed, "empty, with a disk ID",
			"one peer is released under a roster with **my** disk, and an etcd of that roster runs",
			"wait: that etcd may have been started on a pending seed",
			all(diskIs(DiskPrepared), anyPeer(releasedWithMyDisk), anyPeer(etcdOfMyRoster)), StepWait, exit.Unsafe, releasedWithMyDisk),
		rowOf(RuleDiskIDTaken, "empty, with a disk ID", "one peer is released under a roster with **my** disk",
			"a copy of this disk is committed",
			all(diskIs(DiskPrepared), anyPeer(releasedWithMyDisk)), StepRefuse, exit.Unsafe, releasedWithMyDisk),
		rowOf(RuleBootstrappedWithout, "empty", "one peer is released under a roster without my disk", "the cluster started without this disk",
			all(empty, anyPeer(is(barrier.IsReleased))), StepRefuse, exit.Unsafe, is(barrier.IsReleased)),
		rowOf(RuleSharedDiskID, "empty, with a disk ID", "two members have one disk ID", "the members share a directory, or one disk is a copy",
			all(diskIs(DiskPrepared), diskIDShared), StepRefuse, exit.Config),
		rowOf(RuleOtherData, "empty; a snapshot must be restored; the parent or a subdirectory has etcd data",
			"no etcd runs, no peer is released", "wait: that data may be newer, so nothing is restored",
			all(empty, otherData), StepWait, exit.Unsafe),
		rowOf(RuleStageSnapshot, "empty; a snapshot must be restored and was not read yet", "anything else: no etcd runs, no peer is released",
			"it is read and stored beside the data; the members agree only after that",
			all(empty, snapshotUnread), StepStage, 0),
		rowOf(RuleJustBooted, "empty; the snapshot is from a location",
			"this machine or a peer's [has just booted](restore.md#when-a-restore-may-begin)",
			"wait, which does not count for `--timeout`: the volume may be mounted later",
			all(empty, either(justBooted, anyPeer(awaitsVolume))), StepWait, exit.Disagree),
		rowOf(RuleAllAgree, "empty, with a disk ID",
			"each other member of my proposal is prepared and proposes the same disks and the same runs, or is committed to it",
			"seeded and committed to it, pending",
			all(diskIs(DiskPrepared), rosterComplete, eachPeer(eitherPeer(leftOut, agreed))), StepCommit, 0),
		rowOf(RuleAllPeersPresent, "empty, without an ID", "each other member is an agent with my plan (or named by `--without`)",
			"the disk gets its ID",
			all(diskIs(DiskEmpty), eachPeer(eitherPeer(leftOut, atBarrier))), StepPrepare, 0),
		rowOf(RuleWaitForPeers, "empty", "anything else: no answer, unknown, another plan, another proposal", "wait",
			empty, StepWait, exit.Disagree, awaitedAtBarrier),
	})
}
