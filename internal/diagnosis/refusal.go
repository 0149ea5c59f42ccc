package diagnosis

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/phrase"
	"github.com/etcdinit/etcdinit/internal/repair"
	"github.com/etcdinit/etcdinit/seed"
)

func (f *Facts) refuse(out decision.Outcome) *exit.Error {
	dir := f.Etcd.DataDir
	switch out.Rule {
	case decision.RuleDamaged:
		return asExit(broken(f.State))
	case decision.RuleRecovering, decision.RuleUnnamed, decision.RuleRemovedDisk:
		return asExit(Startable(f.State))
	case decision.RulePackage:
		return f.packageDefault(f.Size)
	case decision.RuleOtherToken:
		return f.otherToken()
	case decision.RulePendingNone:
		return &exit.Error{Reason: "pending", Msg: fmt.Sprintf("--bootstrap-quorum=none: %s holds a seed that is bound to %d disks and not released; none is for an empty directory", dir, len(f.State.Record.Roster)), Commands: []string{f.Commands.Etcdinit("withdraw")}}
	case decision.RuleForeignDisk:
		return asExit(f.Mismatch)
	case decision.RuleNobodyTwice:
		return f.copiedRefusal()
	case decision.RuleWithout:
		return &exit.Error{Reason: "without", Msg: f.badWithoutWords()}
	case decision.RuleExisting:
		return &exit.Error{Reason: "initial-cluster-state-existing", Msg: "refusing to seed " + dir + ": it is empty, and initial-cluster-state is \"existing\", so this member belongs to a running cluster, but none answers (" + cmp.Or(f.Why(out), "the records name no other member") +
			"); start this again when the other members run: it then joins as the learner that was added for this node, or prints the commands; to start a new cluster, set initial-cluster-state to new on every node"}
	case decision.RuleRunning, decision.RuleOwnEtcd:
		if f.Recovery != nil {
			return f.EtcdRuns(out)
		}
		return f.runningRefusal(out)
	case decision.RuleUnmarked:
		return &exit.Error{Reason: "no-mark", Msg: fmt.Sprintf("refusing to seed %s: it is empty, and there is no file %s on the volume of %s (--require-mark): is the volume mounted?", dir, f.RequireMark, f.UnmarkedDir)}
	case decision.RuleCopied, decision.RuleEarly:
		return &exit.Error{Reason: "disk-copied", Msg: fmt.Sprintf("refusing to seed %s: its disk ID %s is bound already: %s, released, counts it among the disks of cluster %s, so a copy of this disk was seeded elsewhere",
			dir, f.State.DiskID, names(out.Peers), out.Peers[0].Last.Answer.ClusterID)}
	case decision.RuleBootstrappedWithout:
		p := &out.Peers[0]
		if p.Last.Answer.Roster.Disk(f.Plan.MemberID.String()) == "" {
			return &exit.Error{Reason: "cluster-runs", Msg: fmt.Sprintf("refusing to seed %s: cluster %s is released at %s and was born without %s (--without there): remove its entry and add it as a learner, and the next start joins as that learner",
				dir, p.Last.Answer.ClusterID, at(out.Peers), f.me()), Commands: f.replacement(out.Peers)}
		}
		return &exit.Error{Reason: "cluster-runs", Msg: fmt.Sprintf("refusing to seed %s: cluster %s is released at %s and was born with %s for %s, not with this disk, so the data of %s are lost (or their volume is not mounted: then mount it and start this again), or another node has taken its place",
			dir, p.Last.Answer.ClusterID, at(out.Peers), diskWords(p.Last.Answer.Roster.Disk(f.Plan.MemberID.String())), f.Plan.Self.Name, f.me()), Commands: f.replacement(out.Peers)}
	case decision.RuleShared:
		x, y, _ := f.View.Roster.Shared()
		return &exit.Error{Reason: "disk-shared", Msg: fmt.Sprintf("%s and %s have one disk ID, %s: they share a directory, or the disk of one was copied from the other; nothing was seeded; give each member its own directory; if this one was copied, move its ID aside, and it gets a new one",
			f.nameOf(x), f.nameOf(y), f.View.Roster.Disk(x)), Commands: repair.MoveDiskID(f.Etcd.DataDir)}
	case decision.RuleReplaced:
		return &exit.Error{Reason: "disk-copied", Msg: fmt.Sprintf("refusing to release %s: the etcd at %s says that %s has already run and published itself, and it was not on this disk, which was seeded and never started: a copy of it runs elsewhere; "+
			"if that other disk is gone, replace the member", dir, at(out.Peers), f.me()), Commands: append(f.aside("not-released"), f.replacement(out.Peers)...)}
	case decision.RuleRemoved:
		return &exit.Error{Reason: "removed", Msg: fmt.Sprintf("refusing to release %s: the cluster %s runs at %s and does not list %s, or no longer: it was removed before it first started; move %s aside and add it",
			dir, f.State.ClusterID, at(out.Peers), f.me(), dir), Commands: append(f.aside("not-released"), f.addition(out.Peers)...)}
	case decision.RuleOtherRuns:
		p := &out.Peers[0]
		e := &exit.Error{Reason: "another-cluster-runs", Msg: fmt.Sprintf("the seed in %s is bound to cluster %s, and an etcd of cluster %s runs at %s, where %s should run: this roster cannot be completed; %s",
			dir, f.State.ClusterID, p.Last.ClusterID, p.Last.URL, p.Member.Name, f.Committed())}
		if f.strange(p.Last.Members) {
			e.Msg += "; " + f.strangeWords(p.Last.Members)
			e.Commands = []string{f.etcdctl(out.Peers) + " member list"}
		} else {
			e.Commands = append(f.aside("not-released"), f.entry(out.Peers)...)
		}
		return e
	case decision.RulePendingWait:
		return f.pendingRefusal(out)
	case decision.RuleWait:
		return f.disagreement(out)
	case decision.RuleContradicted:
		return &exit.Error{Reason: "disk-copied", Msg: fmt.Sprintf("refusing to start etcd on %s: after the release, %s; it is marked as pending again; stop the other process, or move this directory aside",
			dir, f.contradictionWords(out))}
	default:
		return f.joinRefusal(out)
	}
}

// asExit returns the exit error that an error already is, if it is one.
func asExit(err error) *exit.Error {
	if e := exit.Refusal(err); e != nil {
		return e
	}
	return &exit.Error{Msg: err.Error()}
}

// place says which node this is, where its data are, and where the members were found.
func (f *Facts) place() string {
	text := "this node is " + f.Plan.Self.Name + " (" + strings.Join(f.Plan.Self.PeerURLs, ",") + "), its data-dir " + f.Etcd.DataDir
	if f.Discovered {
		text += ", the members come from " + SourceName(f.Source)
	}
	return text
}

// SourceName is a source without its parameters and password, which may be long or secret.
func SourceName(source string) string {
	u, err := url.Parse(source)
	if err != nil {
		return "the discovery source"
	}
	return hosturl.Shown(*u)
}

func (f *Facts) badWithoutWords() string {
	given := strings.Join(f.Without, " --without ")
	others := f.Others()
	if len(others) == 0 {
		return fmt.Sprintf("--without %s: %s is the only member", given, f.Plan.Self.Name)
	}
	for _, name := range f.Without {
		if !slices.Contains(others, name) {
			return fmt.Sprintf("--without %s: it is not among the other members, which are %s", name, strings.Join(others, ", "))
		}
	}
	return fmt.Sprintf("--without %s: it may name at most %d of the other members of %s, which is a minority of %d", given, (len(f.Plan.Members)-1)/2, strings.Join(others, ", "), len(f.Plan.Members))
}

func (f *Facts) me() string { return phrase.Member(f.Plan.Self.Name, f.Plan.MemberID) }

// Others are the names of the plan's other members.
func (f *Facts) Others() []string {
	var list []string
	for _, p := range f.Plan.Members {
		if p.ID != f.Plan.MemberID {
			list = append(list, p.Name)
		}
	}
	slices.Sort(list)
	return list
}

// nameOf is the name of a member of the plan.
func (f *Facts) nameOf(id string) string {
	for _, m := range f.Plan.Members {
		if m.ID.String() == id {
			return m.Name
		}
	}
	return id
}

func names(peers []barrier.PeerView) string {
	return phrase.List(peers, ", ", func(p barrier.PeerView) string { return p.Member.Name })
}

// at names the place of an answer.
func at(peers []barrier.PeerView) string {
	return phrase.List(peers, ", ", func(p barrier.PeerView) string { return p.Last.URL })
}

func diskWords(disk seed.DiskID) string {
	if disk == "" {
		return "no disk"
	}
	return "the disk " + string(disk)
}
