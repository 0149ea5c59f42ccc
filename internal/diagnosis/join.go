package diagnosis

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/join"
	"github.com/etcdinit/etcdinit/internal/phrase"
)

const quotaWords = "quota-backend-bytes is %d here, and the cluster's database has %v bytes: with it, the new member would make the whole cluster read-only; give it the quota of the other members"

// joinRefusal is refuse for the rows about a running cluster.
func (f *Facts) joinRefusal(out decision.Outcome) *exit.Error {
	c, dir := &f.Join, f.Etcd.DataDir
	me, urls := f.Plan.Self.Name, strings.Join(f.Plan.Self.PeerURLs, ",")
	runs := fmt.Sprintf("cluster %s runs (%d members, asked at %s)", c.List.ClusterID, len(c.List.Members), strings.Join(c.Endpoints, ","))
	fail := func(reason, format string, args ...any) *exit.Error {
		return &exit.Error{Reason: reason, Msg: fmt.Sprintf(format, args...)}
	}
	switch out.Rule {
	case decision.RuleDuplicate:
		return fail("two-agents", "not adding %s to the running cluster: %s; %s", me, f.ownWords(), f.Committed())
	case decision.RuleDenied, decision.RuleJoinDenied:
		return etcdclient.AccessDenied(c.Endpoints, errors.New(f.joinCause()))
	case decision.RuleRetryable, decision.RuleJoinRetryable:
		return fail("cluster-not-ready", "the running cluster does not accept %s now: %s; %s", me, f.joinCause(), f.Committed())
	case decision.RuleSeveral:
		return fail("several-clusters", "not adding %s: etcds of several clusters answer for the members of the records: %s", me, f.Why(out))
	case decision.RuleNewVoter:
		e := fail("voter-added", "refusing to seed %s: %s, and it lists %s as a voter that has not started (ID %s): etcdinit adds learners only, since a voter counts before it has any data; remove it, and add it as a learner", dir, runs, urls, c.Mine.ID)
		e.Commands = f.readdition(out)
		return e
	case decision.RuleLost, decision.RuleLearnerRefuse:
		e := fail("cluster-runs", "refusing to seed %s: it is empty, and %s and lists %s as %s at %s: the data of %s are gone (or their volume is not mounted: then mount it and start this again), and an empty member under its old ID can destroy acknowledged writes; remove it and add it as a learner (or let --if-running=replace do that)",
			dir, runs, phrase.Member(c.Mine.Name, c.Mine.ID), c.Running.Mine, urls, me)
		e.Commands = f.readdition(out)
		return e
	case decision.RuleUnknownMembers, decision.RuleStaleDiscovery:
		strangers := f.unknownMembers()
		way := "; publish their records, or remove the dead ones"
		if len(strangers) == len(c.List.Members) {
			way = strangeCluster
		}
		return fail("members-without-records", "not adding %s: %s and has members that the records do not have: %s (the records: %s)%s", me, runs, strings.Join(strangers, "; "), strings.Join(f.planURLs(), ", "), way)
	case decision.RuleWrongVersion:
		return fail(versionReason(c.Cause.Kind), "not adding %s: %s", me, f.joinCause())
	case decision.RuleQuota:
		quota, _ := f.Etcd.Quota()
		return fail("quota", quotaWords, quota, c.DBSize)
	case decision.RuleFew:
		e := fail("too-few-members", "not replacing %s: %s with %d voters: etcdinit removes a member only if the cluster has three voters or more", me, runs, len(c.List.Voters()))
		e.Commands = f.readdition(out)
		return e
	case decision.RuleUnhealthy, decision.RuleTooManyLost, decision.RuleOthersFirst:
		return fail("not-steady", "not replacing %s (ID %s), whose disk is lost: %s; %s", me, c.Mine.ID, f.joinCause(), f.Committed())
	case decision.RuleGracePeriod:
		return fail("not-ripe", "not replacing %s yet (ID %s, its disk is lost): %s; %s", me, c.Mine.ID, f.joinCause(), f.Committed())
	case decision.RuleLearnerRuns:
		return fail("runs-elsewhere", "refusing to seed %s: %s, and %s, a learner at %s, answers: it runs elsewhere, with another disk", dir, runs, phrase.Member(c.Mine.Name, c.Mine.ID), urls)
	case decision.RuleUnlisted:
		e := fail("cluster-runs", "refusing to seed %s: it is empty, and %s and does not list %s; add it as a learner (or let --if-running=join do that)%s", dir, runs, urls, f.unfinishedRemovalWords())
		e.Commands = f.addition(out.Peers)
		return e
	case decision.RuleToJoin:
		return fail("nobody-runs", "initial-cluster-state is \"existing\", so %s joins a running cluster, and none answers: %s; %s", me, f.Why(out), f.Committed())
	case decision.RuleJoinStarted:
		return fail("disk-copied", "refusing to release %s: %s and lists %s as %s, and it was not on this disk, which was seeded and never started: a copy of it runs elsewhere", dir, runs, phrase.Member(me, f.State.MemberID), c.Running.Mine)
	case decision.RuleLocalhost:
		return fail("members-on-localhost", "%s was added to cluster %s as a learner (ID %s), and members give localhost as their own peer URL (%s), so a new one would never find them; set initial-advertise-peer-urls on each of them, and restart them one by one",
			me, f.State.ClusterID, f.State.MemberID, f.callerWords())
	case decision.RuleUnreached:
		return fail("not-reached", "%s was added to cluster %s as a learner (ID %s) at %s, but only %d of its %d voters call this node there within %s (%s): they see another host behind that name, or cannot reach this one",
			me, f.State.ClusterID, f.State.MemberID, urls, c.Connected, len(c.List.Voters()), join.ContactTime, f.callerWords())
	case decision.RuleJoinWait:
		return fail("not-reached-yet", "%s was added to cluster %s as a learner (ID %s) at %s, and %d of its %d voters have called this node there (%s); %s",
			me, f.State.ClusterID, f.State.MemberID, urls, c.Connected, len(c.List.Voters()), f.callerWords(), f.Committed())
	default: // the others end no run
		return fail("bug", "no words for the decision %q", out.Rule)
	}
}

// planURLs lists the members of the plan with their URLs.
func (f *Facts) planURLs() []string {
	var list []string
	for _, m := range f.Plan.Members {
		list = append(list, m.Name+"="+strings.Join(m.PeerURLs, ","))
	}
	slices.Sort(list)
	return list
}

// callerWords says which members have called this node, and which have not.
func (f *Facts) callerWords() string {
	return phrase.List(f.Join.List.Voters(), "; ", func(v etcdclient.Member) string {
		word := "has not called"
		for _, c := range f.Join.Callers {
			if c.From == v.ID.String() {
				word = "has called, as " + strings.Join(c.PeerURLs, ",")
			}
		}
		return cmp.Or(v.Name, phrase.Unnamed) + " " + word
	})
}

// readdition is member remove and member add as a learner; the next start does the rest.
func (f *Facts) readdition(out decision.Outcome) []string {
	return append([]string{f.removal(out.Peers, f.Join.Mine.ID.String())}, f.addition(out.Peers)...)
}

// unfinishedRemovalWords describes what an earlier run has begun; "" if there was none.
func (f *Facts) unfinishedRemovalWords() string {
	r := f.Removal
	if r == nil {
		return ""
	}
	return fmt.Sprintf("; an earlier run of etcdinit on this disk had removed %s, whose disk was lost, and was killed before it added the new one: the cluster has one member less until you do", phrase.Member(r.Name, r.MemberID))
}

// joinWhy says why a node that is to join a running cluster must wait; "" if the decision was
// about another wait.
func (f *Facts) joinWhy(out decision.Outcome) string {
	switch out.Rule {
	case decision.RuleUnmarked:
		return f.UnmarkedDir + " is empty, and there is no file " + f.RequireMark + " on its volume (--require-mark): is the volume mounted?"
	case decision.RuleRetryable, decision.RuleJoinRetryable, decision.RuleUnhealthy, decision.RuleGracePeriod, decision.RuleSeveral:
		return f.joinCause()
	case decision.RuleJoinWait:
		return f.callerWords()
	case decision.RuleStaleDiscovery:
		return "the cluster has members that the records do not have: " + strings.Join(f.unknownMembers(), "; ")
	default: // the others do not wait for a running cluster
		return ""
	}
}

// joinAwaited is the short form, for the progress line.
func (f *Facts) joinAwaited(out decision.Outcome) string {
	switch out.Rule {
	case decision.RuleUnmarked:
		return "the volume"
	case decision.RuleDuplicate:
		return "another run of this member to end"
	case decision.RuleRetryable, decision.RuleJoinRetryable, decision.RuleSeveral:
		return "the running cluster"
	case decision.RuleUnhealthy, decision.RuleGracePeriod:
		return "the replacement of a lost disk to be safe"
	case decision.RuleJoinWait:
		return fmt.Sprintf("the members to call this node (%d of %d)", f.Join.Connected, len(f.Join.List.Voters()))
	case decision.RuleToJoin:
		return "a running cluster"
	case decision.RuleStaleDiscovery:
		return "newer records"
	default: // the others do not wait for a running cluster
		return ""
	}
}
