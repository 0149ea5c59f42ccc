package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/phrase"
	"github.com/etcdinit/etcdinit/internal/repair"
)

const quotaWords = "quota-backend-bytes is %d here, and the cluster's database has %v bytes: with it, the new member would make the whole cluster read-only; give it the quota of the other members"

// joinRefusal is refuse for the rows about a running cluster.
func (a *agent) joinRefusal(out decision.Outcome) *exit.Error {
	c, dir := &a.cluster, a.Etcd.DataDir
	me, urls := a.plan.Self.Name, strings.Join(a.plan.Self.PeerURLs, ",")
	runs := fmt.Sprintf("cluster %s runs (%d members, asked at %s)", c.list.ClusterID, len(c.list.Members), strings.Join(c.conn.Endpoints, ","))
	fail := func(reason, format string, args ...any) *exit.Error {
		return &exit.Error{Reason: reason, Msg: fmt.Sprintf(format, args...)}
	}
	switch out.Rule {
	case decision.RuleTwin:
		return fail("two-agents", "not adding %s to the running cluster: %s; %s", me, a.ownWords(), a.committedWords())
	case decision.RuleDenied, decision.RuleJoinDenied:
		return etcdclient.AccessDenied(a.endpoints(), errors.New(c.why))
	case decision.RuleHindered, decision.RuleJoinHindered:
		return fail("cluster-not-ready", "the running cluster does not accept %s now: %s; %s", me, c.why, a.committedWords())
	case decision.RuleSeveral:
		return fail("several-clusters", "not adding %s: etcds of several clusters answer for the members of the records: %s", me, a.why(out))
	case decision.RuleNewVoter:
		e := fail("voter-added", "refusing to seed %s: %s, and it lists %s as a voter that has not started (ID %s): etcdinit adds learners only, since a voter counts before it has any data; remove it, and add it as a learner", dir, runs, urls, c.mine.ID)
		e.Commands = a.readdition(out)
		return e
	case decision.RuleLost, decision.RuleLearnerRefuse:
		e := fail("cluster-runs", "refusing to seed %s: it is empty, and %s and lists %s as %s at %s: the data of %s are gone (or their volume is not mounted: then mount it and start this again), and an empty member under its old ID can destroy acknowledged writes; remove it and add it as a learner (or let --if-running=replace do that)",
			dir, runs, phrase.Member(c.mine.Name, c.mine.ID), c.says.Mine, urls, me)
		e.Commands = a.readdition(out)
		return e
	case decision.RuleStrangers, decision.RuleOldRecords:
		strangers := a.strangers(c.list)
		way := "; publish their records, or remove the dead ones"
		if len(strangers) == len(c.list.Members) {
			way = strangeCluster
		}
		return fail("members-without-records", "not adding %s: %s and has members that the records do not have: %s (the records: %s)%s", me, runs, strings.Join(strangers, "; "), strings.Join(a.planURLs(), ", "), way)
	case decision.RuleUnfit:
		return fail(cmp.Or(c.unfit, "etcd-too-old"), "not adding %s: %s", me, c.why)
	case decision.RuleQuota:
		quota, _ := a.Etcd.Quota()
		return fail("quota", quotaWords, quota, c.dbSize)
	case decision.RuleFew:
		e := fail("too-few-members", "not replacing %s: %s with %d voters: etcdinit removes a member only if the cluster has three voters or more", me, runs, len(c.list.Voters()))
		e.Commands = a.readdition(out)
		return e
	case decision.RuleUnsteady:
		return fail("not-steady", "not replacing %s (ID %s), whose disk is lost: %s; %s", me, c.mine.ID, c.why, a.committedWords())
	case decision.RuleUnripe:
		return fail("not-ripe", "not replacing %s yet (ID %s, its disk is lost): %s; %s", me, c.mine.ID, c.why, a.committedWords())
	case decision.RuleLearnerRuns:
		return fail("runs-elsewhere", "refusing to seed %s: %s, and %s, a learner at %s, answers: it runs elsewhere, with another disk", dir, runs, phrase.Member(c.mine.Name, c.mine.ID), urls)
	case decision.RuleUnlisted:
		e := fail("cluster-runs", "refusing to seed %s: it is empty, and %s and does not list %s; add it as a learner (or let --if-running=join do that)%s", dir, runs, urls, a.unfinishedRemovalWords())
		e.Commands = a.addition(out.Peers)
		return e
	case decision.RuleToJoin:
		return fail("nobody-runs", "initial-cluster-state is \"existing\", so %s joins a running cluster, and none answers: %s; %s", me, a.why(out), a.committedWords())
	case decision.RuleJoinStarted:
		return fail("disk-copied", "refusing to release %s: %s and lists %s as %s, and it was not on this disk, which was seeded and never started: a copy of it runs elsewhere", dir, runs, phrase.Member(me, a.state.MemberID), c.says.Mine)
	case decision.RuleLocalhost:
		return fail("members-on-localhost", "%s was added to cluster %s as a learner (ID %s), and members give localhost as their own peer URL (%s), so a new one would never find them; set initial-advertise-peer-urls on each of them, and restart them one by one",
			me, a.state.ClusterID, a.state.MemberID, a.callerWords())
	case decision.RuleUnreached:
		return fail("not-reached", "%s was added to cluster %s as a learner (ID %s) at %s, but only %d of its %d voters call this node there within %s (%s): they see another host behind that name, or cannot reach this one",
			me, a.state.ClusterID, a.state.MemberID, urls, c.proved, len(c.list.Voters()), callTime, a.callerWords())
	case decision.RuleJoinWait:
		return fail("not-reached-yet", "%s was added to cluster %s as a learner (ID %s) at %s, and %d of its %d voters have called this node there (%s); %s",
			me, a.state.ClusterID, a.state.MemberID, urls, c.proved, len(c.list.Voters()), a.callerWords(), a.committedWords())
	default: // the others end no run
		return fail("bug", "no words for the decision %q", out.Rule)
	}
}

// removals lists the commands that remove members which no record has and which do not answer.
// There are none for the members of another cluster.
func (a *agent) removals(ctx context.Context, out decision.Outcome) (commands []string) {
	c := &a.cluster
	if len(a.strangers(c.list)) == len(c.list.Members) {
		return nil
	}
	for _, m := range c.list.Members {
		if a.planned(m.PeerURLs) {
			continue
		}
		if _, err := c.conn.Cluster.StatusOf(ctx, m); err != nil && ctx.Err() == nil && a.connectedWith(ctx, m.ID) == "" {
			commands = append(commands, a.etcdctl(out.Peers)+" member remove "+m.ID.String())
		}
	}
	return commands
}

// planURLs lists the members of the plan with their URLs.
func (a *agent) planURLs() []string {
	var list []string
	for _, m := range a.plan.Members {
		list = append(list, m.Name+"="+strings.Join(m.PeerURLs, ","))
	}
	slices.Sort(list)
	return list
}

// callerWords says which members have called this node, and which have not.
func (a *agent) callerWords() string {
	return phrase.List(a.cluster.list.Voters(), "; ", func(v etcdclient.Member) string {
		word := "has not called"
		for _, c := range a.cluster.callers {
			if c.From == v.ID.String() {
				word = "has called, as " + strings.Join(c.PeerURLs, ",")
			}
		}
		return cmp.Or(v.Name, phrase.Unnamed) + " " + word
	})
}

// readdition is member remove and member add as a learner; the next start does the rest.
func (a *agent) readdition(out decision.Outcome) []string {
	ctl := a.etcdctl(out.Peers)
	return append([]string{repair.Remove(ctl, a.cluster.mine.ID.String())}, a.addition(out.Peers)...)
}

// unfinishedRemovalWords describes what an earlier run has begun; "" if there was none.
func (a *agent) unfinishedRemovalWords() string {
	r := a.unfinishedRemoval()
	if r == nil {
		return ""
	}
	return fmt.Sprintf("; an earlier run of etcdinit on this disk had removed %s, whose disk was lost, and was killed before it added the new one: the cluster has one member less until you do", phrase.Member(r.Name, r.MemberID))
}

// joinWhy says why a node that is to join a running cluster must wait; "" if the decision was
// about another wait.
func (a *agent) joinWhy(out decision.Outcome) string {
	switch out.Rule {
	case decision.RuleUnmarked:
		return a.unmarkedDir() + " is empty, and there is no file " + a.RequireMark + " on its volume (--require-mark): is the volume mounted?"
	case decision.RuleHindered, decision.RuleJoinHindered, decision.RuleUnsteady, decision.RuleUnripe, decision.RuleSeveral:
		return a.cluster.why
	case decision.RuleJoinWait:
		return a.callerWords()
	case decision.RuleOldRecords:
		return "the cluster has members that the records do not have: " + strings.Join(a.strangers(a.cluster.list), "; ")
	default: // the others do not wait for a running cluster
		return ""
	}
}

// joinAwaited is the short form, for the progress line.
func (a *agent) joinAwaited(out decision.Outcome) string {
	switch out.Rule {
	case decision.RuleUnmarked:
		return "the volume"
	case decision.RuleTwin:
		return "another run of this member to end"
	case decision.RuleHindered, decision.RuleJoinHindered, decision.RuleSeveral:
		return "the running cluster"
	case decision.RuleUnsteady, decision.RuleUnripe:
		return "the replacement of a lost disk to be safe"
	case decision.RuleJoinWait:
		return fmt.Sprintf("the members to call this node (%d of %d)", a.cluster.proved, len(a.cluster.list.Voters()))
	case decision.RuleToJoin:
		return "a running cluster"
	case decision.RuleOldRecords:
		return "newer records"
	default: // the others do not wait for a running cluster
		return ""
	}
}
