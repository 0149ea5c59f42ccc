package diagnosis

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/phrase"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/join"
)

// joinRefusal explains the rows about a running cluster.
func (f *Facts) joinRefusal(out decision.Outcome) *exit.Error {
	switch out.Rule {
	case decision.RuleDenied, decision.RuleJoinDenied:
		return etcdclient.AccessDenied(f.Join.Endpoints, f.Join.Cause.Err)
	case decision.RuleNewVoter, decision.RuleLost, decision.RuleLearnerRefuse, decision.RuleFew, decision.RuleUnlisted:
		e := f.entryRefusal(out)
		e.Note = f.joinNote(e.Note)
		return e
	case decision.RuleVoterOwed:
		return f.voterOwed(out)
	default: // the others have no command that adds this node
		reason, m := f.joinMessage(out)
		return &exit.Error{Reason: reason, Msg: m.Msg, Details: m.Details, Note: f.joinNote(m.Note), Hints: m.Hints, Commands: m.Commands}
	}
}

// voterOwed is the refusal for a voter that was added by hand to a cluster that now needs it.
func (f *Facts) voterOwed(out decision.Outcome) *exit.Error {
	answer, _ := decision.NeverStarted(&f.View)
	me, _ := answer.MemberAt(f.Plan.Self.PeerURLs)
	return &exit.Error{
		Reason: exit.ReasonVoterAdded, Msg: f.short() + " was added as a voter, and its cluster has no quorum until it runs",
		Details: []string{
			f.directory(), exit.Detail("cluster", clusterOf(&answer.ProbeResult, true)), exit.Detail("member", me.ID),
			exit.Detail("running on", names(out.Peers)),
		},
		Note:     "Without a quorum, it cannot be added again as a learner. " + f.Note(),
		Hints:    []string{"to take its place with a copy of the cluster's data, run this and start again:"},
		Commands: []string{f.Commands.Etcdinit("rescue --as-member " + me.ID)},
	}
}

// stockBootstrap explains that etcds without etcdinit have started this node's cluster.
func (f *Facts) stockBootstrap(out decision.Outcome) exit.Message {
	var flags []string
	if f.HasRestore {
		flags = append(flags, "--restore-snapshot")
	}
	if f.EnableAuth {
		flags = append(flags, "--enable-auth")
	}
	settings := strings.Join(flags, " and ")
	answer, _ := decision.NeverStarted(&f.View)
	return exit.Message{
		Msg: "stock etcd has bootstrapped this node's cluster without " + settings,
		Details: []string{
			f.directory(), exit.Detail("cluster", clusterOf(&answer.ProbeResult, true)), exit.Detail("running on", names(out.Peers)),
		},
		Hints: []string{
			"if that cluster has no data that you need, stop etcd on " + names(out.Peers) +
				", move its member directory aside, and start every node through etcdinit with " + settings,
			"to join that cluster as it is, start this node once without " + settings,
		},
	}
}

// joinMessage explains a wait for a running cluster, or a refusal that needs no membership change.
func (f *Facts) joinMessage(out decision.Outcome) (reason exit.Reason, m exit.Message) {
	c := &f.Join
	me := f.short()
	switch out.Rule {
	case decision.RuleDuplicate:
		return exit.ReasonTwoAgents, exit.Message{
			Msg: "another etcdinit runs as " + me + ", so this node is not added", Details: []string{f.ownWords()},
		}
	case decision.RuleRetryable, decision.RuleJoinRetryable:
		return exit.ReasonClusterNotReady, f.joinCause()
	case decision.RuleSeveral:
		return exit.ReasonSeveralClusters, f.severalClusters(out)
	case decision.RuleUnknownMembers, decision.RuleStaleDiscovery:
		return exit.ReasonMembersWithoutRecords, f.unknownMembers()
	case decision.RuleWrongVersion:
		return versionReason(c.Cause.Kind), f.joinCause()
	case decision.RuleQuota:
		quota, _ := f.Etcd.Quota()
		return exit.ReasonQuota, exit.Message{
			Msg: "the cluster's database is larger than this node's quota-backend-bytes",
			Details: []string{
				exit.Detail("database", strconv.FormatInt(c.DBSize, 10)+" bytes"), exit.Detail("quota", strconv.FormatInt(quota, 10)+" bytes"),
			},
			Note: "This member would make the whole cluster read-only.", Hints: []string{quotaHint},
		}
	case decision.RuleTooManyLost:
		return exit.ReasonNotSteady, f.withLost(exit.Message{
			Msg:      fmt.Sprintf("%d of %d voters have empty disks, too many to replace", len(c.OthersLost)+1, len(c.List.Voters())),
			Hints:    []string{"if a volume is not mounted, mount it", "if the data is lost, stop etcd on every node and run on all of them:"},
			Commands: []string{f.Commands.Etcdinit("rescue --rebirth --dry-run")},
		})
	case decision.RuleUnhealthy:
		return exit.ReasonNotSteady, f.withLost(f.joinCause())
	case decision.RuleGracePeriod:
		return exit.ReasonNotRipe, f.withLost(f.joinCause())
	case decision.RuleOthersFirst:
		return exit.ReasonClusterNotReady, f.withLost(hinted("the other lost voters are removed before this node joins"))
	case decision.RuleLearnerRuns:
		return exit.ReasonRunsElsewhere, exit.Message{
			Msg: me + " already runs as a learner on another host", Details: f.entryDetails(),
			Hints: []string{stopOther},
		}
	case decision.RuleOtherPeerURL:
		return exit.ReasonClusterRuns, f.otherPeerURL()
	case decision.RuleDisputed:
		return exit.ReasonClusterRuns, f.disputed()
	case decision.RuleAmbiguous:
		return exit.ReasonSeveralClusters, f.ambiguous()
	case decision.RuleUnansweredCaller:
		return exit.ReasonClusterRuns, f.unansweredCaller()
	case decision.RuleUnrelated, decision.RuleUnrelatedWait:
		return exit.ReasonClusterRuns, f.unrelated()
	case decision.RuleToJoin:
		if f.interruptedAlone() {
			return exit.ReasonNobodyRuns, f.interruptedJoin()
		}
		if f.RestoreMembers.Chosen {
			return exit.ReasonNobodyRuns, f.restoreNeedsList()
		}
		return exit.ReasonNobodyRuns, exit.Message{
			Msg: `initial-cluster-state is "existing", but no member of the cluster answers`, Details: f.explain(out).Details,
			Hints: []string{"start the other members", "to bootstrap a new cluster, remove initial-cluster-state"},
		}
	case decision.RuleBehindSnapshot:
		return exit.ReasonClusterRuns, f.behindSnapshot(out)
	case decision.RuleStockBootstrap:
		return exit.ReasonStockBootstrap, f.stockBootstrap(out)
	case decision.RuleAddedWait:
		return exit.ReasonClusterNotReady, exit.Message{
			Msg: "the running members do not yet agree that " + me + " has never started", Details: []string{exit.Detail("asked", at(out.Peers))},
		}
	case decision.RuleJoinStarted:
		return exit.ReasonDiskCopied, exit.Message{
			Msg: me + " has already started from a copy of this disk", Details: f.entryDetails(),
			Note:  "etcd has never run on this disk, and two etcds must not share a member ID.",
			Hints: []string{"find the machine that has the copy, and keep only one of the two"},
		}
	case decision.RuleLocalhost:
		return exit.ReasonMembersOnLocalhost, exit.Message{
			Msg: "the members advertise localhost as their peer URL, so a new member cannot reach them", Details: f.connections(),
			Hints: []string{"set initial-advertise-peer-urls on each of them, and restart them one by one"},
		}
	case decision.RuleUnreached:
		return exit.ReasonNotReached, exit.Message{
			Msg:     fmt.Sprintf("only %d of %d voters connected to this node within %s", c.Connected, len(c.List.Voters()), join.ContactTime),
			Details: f.connections(),
			Hints:   []string{"check that the members resolve this peer URL to this host", "check that no firewall blocks its port"},
		}
	case decision.RuleJoinWait:
		return exit.ReasonNotReachedYet, exit.Message{
			Msg: fmt.Sprintf("%d of %d voters have connected to this node so far", c.Connected, len(c.List.Voters())), Details: f.connections(),
		}
	default: // the others end no run
		return exit.ReasonBug, hinted(fmt.Sprintf("no message for the decision %q", out.Rule))
	}
}

// entryRefusal explains a refusal that a membership change resolves.
func (f *Facts) entryRefusal(out decision.Outcome) *exit.Error {
	me := f.short()
	e := &exit.Error{Reason: exit.ReasonClusterRuns, Details: f.entryDetails()}
	switch out.Rule {
	case decision.RuleUnlisted:
		e.Msg = me + " is not a member of the running cluster"
		e.Details = append(e.Details, f.unfinishedRemoval())
		f.adviseJoin(e, "to add this node", out.Peers)
		return e
	case decision.RuleNewVoter:
		e.Reason = exit.ReasonVoterAdded
		e.Msg = me + " was added as a voter, but etcdinit joins only as a learner"
		e.Note = "A voter counts for the quorum before it has any data."
		f.adviseJoin(e, "to add it as a learner instead", out.Peers, f.removal(out.Peers, f.Join.Mine.ID.String()))
		return e
	case decision.RuleFew:
		e.Reason = exit.ReasonTooFewMembers
		e.Msg = fmt.Sprintf("%s is not replaced, because its cluster has fewer than %d voters", me, join.MinVoters)
	default: // the disk of a voter or of a learner is lost
		e.Msg = me + " has an empty data directory, but its cluster is running"
		e.Note = "Starting empty under the old member ID could lose writes."
	}
	e.Hints = []string{mountHint}
	f.adviseJoin(e, "if the data is lost", out.Peers, f.removal(out.Peers, f.Join.Mine.ID.String()))
	return e
}

// entryDetails describes the cluster, and its entry at this node's peer URLs.
func (f *Facts) entryDetails() []string {
	c := &f.Join
	details := []string{
		f.directory(),
		exit.Detail("cluster", fmt.Sprintf("%s, %d members", c.List.ClusterID, len(c.List.Members))),
		exit.Detail("peer URL", strings.Join(f.Plan.Self.PeerURLs, ", ")),
	}
	if c.Running.Mine != decision.Absent {
		details = append(details, exit.Detail("listed as", c.Mine.ID.String()+", "+c.Running.Mine.String()))
	}
	return details
}

// withLost adds the other voters whose disks are lost.
func (f *Facts) withLost(m exit.Message) exit.Message {
	if len(f.Join.OthersLost) > 0 {
		m.Details = append(m.Details, exit.Detail("also lost", phrase.List(f.Join.OthersLost, ", ", f.memberName)))
	}
	return m
}

// severalClusters explains discovered peers that belong to different clusters.
func (f *Facts) severalClusters(out decision.Outcome) exit.Message {
	if !slices.ContainsFunc(out.Peers, func(p barrier.PeerView) bool { return p.Last.ClusterID != out.Peers[0].Last.ClusterID }) {
		return f.joinCause() // the peer ports agree, and the client ports differ
	}
	m := hinted("the discovered peers belong to different clusters", "correct the discovery source, or stop the etcd that does not belong")
	for i := range out.Peers {
		p := &out.Peers[i]
		m.Details = append(m.Details, exit.Detail(p.Member.Name, "cluster "+p.Last.ClusterID+" at "+p.Last.URL))
	}
	return m
}

// unknownMembers explains listed members that discovery lacks.
func (f *Facts) unknownMembers() exit.Message {
	unknown := join.Unknown(f.Join.List, f.Plan)
	m := hinted("the running cluster has members that discovery does not list", "add them to the discovery source, or remove the dead ones")
	if len(unknown) == len(f.Join.List.Members) {
		m = hinted("discovery lists none of the running cluster's members",
			"if it is another cluster, correct the discovery source or stop that etcd",
			"if the members' URLs have changed, run etcdinit on them first, which prints how to update them")
	}
	for _, u := range unknown {
		m.Details = append(m.Details, exit.Detail("not discovered", phrase.Member(u.Name, u.ID)+" at "+strings.Join(u.PeerURLs, ",")))
	}
	if len(f.DeadUnknown) > 0 {
		m.Hints = []string{"add the members that should stay to the discovery source", "to remove those that do not run, run:"}
	}
	var discovered []string
	for _, p := range f.Plan.Members {
		discovered = append(discovered, p.Name+"="+strings.Join(p.PeerURLs, ","))
	}
	slices.Sort(discovered)
	m.Details = append(m.Details, exit.Detail("discovered", strings.Join(discovered, ", ")))
	return m
}

// connections lists the voters that have connected to this node's learner, and those that have not.
func (f *Facts) connections() []string {
	var connected, missing []string
	for _, v := range f.Join.List.Voters() {
		if i := slices.IndexFunc(f.Join.Callers, func(c barrier.Caller) bool { return c.From == v.ID.String() }); i >= 0 {
			connected = append(connected, f.memberName(v)+" (as "+strings.Join(f.Join.Callers[i].PeerURLs, ",")+")")
		} else {
			missing = append(missing, f.memberName(v))
		}
	}
	return []string{
		exit.Detail("learner", f.State.MemberID.String()+" at "+strings.Join(f.Plan.Self.PeerURLs, ",")),
		exit.Detail("connected", strings.Join(connected, ", ")),
		exit.Detail("not connected", strings.Join(missing, ", ")),
	}
}

// joinNote adds to a note what this run has changed, on the disk and in the cluster.
func (f *Facts) joinNote(note string) string {
	changed := f.Note()
	if old := f.Join.Replaced; old != 0 {
		changed = "This run has removed the lost member " + old.String() + ". The next run continues from there."
	}
	return strings.TrimSpace(note + " " + changed)
}

// joinWhy explains a wait for a running cluster. It is empty for any other decision.
func (f *Facts) joinWhy(out decision.Outcome) exit.Message {
	switch out.Rule {
	case decision.RuleUnmarked:
		return exit.Message{
			Msg: f.UnmarkedDir + " is empty, and there is no file " + f.RequireMark + " on its volume (--require-mark): is the volume mounted?",
		}
	case decision.RuleJustBooted, decision.RuleJustBootedAlone:
		return f.justBooted()
	case decision.RuleOtherData:
		return exit.Describe(f.dataBesideRestore())
	case decision.RuleRetryable, decision.RuleJoinRetryable, decision.RuleSeveral, decision.RuleStaleDiscovery, decision.RuleJoinWait,
		decision.RuleTooManyLost, decision.RuleUnhealthy, decision.RuleGracePeriod, decision.RuleOthersFirst, decision.RuleAddedWait,
		decision.RuleAmbiguous, decision.RuleUnansweredCaller, decision.RuleUnrelatedWait, decision.RuleBehindSnapshot:
		_, m := f.joinMessage(out)
		return m
	case decision.RuleToJoin:
		if f.interruptedAlone() {
			return f.interruptedJoin()
		}
		return exit.Message{}
	default: // the others do not wait for a running cluster
		return exit.Message{}
	}
}

// joinAwaited is the short form, for the progress line.
func (f *Facts) joinAwaited(out decision.Outcome) string {
	switch out.Rule {
	case decision.RuleUnmarked:
		return "the volume"
	case decision.RuleJustBooted, decision.RuleJustBootedAlone:
		return "a volume that may be mounted late"
	case decision.RuleOtherData:
		return "a running cluster, or the data in a subdirectory to be moved"
	case decision.RuleDuplicate:
		return "another run of this member to exit"
	case decision.RuleRetryable, decision.RuleJoinRetryable, decision.RuleSeveral, decision.RuleAddedWait:
		return "the running cluster"
	case decision.RuleTooManyLost, decision.RuleUnhealthy, decision.RuleGracePeriod:
		return "the replacement of a lost disk to be safe"
	case decision.RuleOthersFirst:
		return "the removal of the other lost voters"
	case decision.RuleJoinWait:
		return fmt.Sprintf("the members to connect to this node (%d of %d)", f.Join.Connected, len(f.Join.List.Voters()))
	case decision.RuleToJoin:
		return "a running cluster"
	case decision.RuleAmbiguous, decision.RuleUnansweredCaller, decision.RuleUnrelatedWait:
		return "this node's own cluster"
	case decision.RuleBehindSnapshot:
		return "a cluster with the snapshot's data"
	case decision.RuleStaleDiscovery:
		return "discovery to list all members"
	default: // the others do not wait for a running cluster
		return ""
	}
}
