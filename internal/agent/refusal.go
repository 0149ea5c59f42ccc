package agent

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/phrase"
	"github.com/etcdinit/etcdinit/internal/repair"
	"github.com/etcdinit/etcdinit/seed"
)

func (a *agent) refuse(out decision.Outcome) *exit.Error {
	dir := a.Etcd.DataDir
	switch out.Rule {
	case decision.RuleDamaged:
		return asExit(broken(a.state))
	case decision.RuleReborn, decision.RuleUnnamed, decision.RuleRemovedDisk:
		return asExit(Startable(a.state))
	case decision.RulePackage:
		return a.packageDefault(a.Discovery.Size)
	case decision.RuleOtherToken:
		return a.otherToken()
	case decision.RulePendingNone:
		return &exit.Error{Reason: "pending", Msg: fmt.Sprintf("--bootstrap-quorum=none: %s holds a seed that is bound to %d disks and not released; none is for an empty directory", dir, len(a.state.Record.Roster)), Commands: []string{a.Commands.Etcdinit("withdraw")}}
	case decision.RuleForeignDisk:
		return asExit(a.other)
	case decision.RuleNobodyTwice:
		return a.copiedRefusal()
	case decision.RuleWithout:
		return &exit.Error{Reason: "without", Msg: a.badWithoutWords()}
	case decision.RuleExisting:
		return &exit.Error{Reason: "initial-cluster-state-existing", Msg: "refusing to seed " + dir + ": it is empty, and initial-cluster-state is \"existing\", so this member belongs to a running cluster, but none answers (" + cmp.Or(a.why(out), "the records name no other member") +
			"); start this again when the other members run: it then joins as the learner that was added for this node, or prints the commands; to start a new cluster, set initial-cluster-state to new on every node"}
	case decision.RuleRunning, decision.RuleOwnEtcd:
		if a.rebirth != nil {
			return a.etcdRuns(out)
		}
		return a.runningRefusal(out)
	case decision.RuleUnmarked:
		return &exit.Error{Reason: "no-mark", Msg: fmt.Sprintf("refusing to seed %s: it is empty, and there is no file %s on the volume of %s (--require-mark): is the volume mounted?", dir, a.RequireMark, a.unmarkedDir())}
	case decision.RuleCopied, decision.RuleEarly:
		return &exit.Error{Reason: "disk-copied", Msg: fmt.Sprintf("refusing to seed %s: its disk ID %s is bound already: %s, released, counts it among the disks of cluster %s, so a copy of this disk was seeded elsewhere",
			dir, a.state.DiskID, names(out.Peers), out.Peers[0].Last.Answer.ClusterID)}
	case decision.RuleBornWithout:
		p := &out.Peers[0]
		if p.Last.Answer.Roster.Disk(a.plan.MemberID.String()) == "" {
			return &exit.Error{Reason: "cluster-runs", Msg: fmt.Sprintf("refusing to seed %s: cluster %s is released at %s and was born without %s (--without there): remove its entry and add it as a learner, and the next start joins as that learner",
				dir, p.Last.Answer.ClusterID, at(out.Peers), a.me()), Commands: a.replacement(out.Peers)}
		}
		return &exit.Error{Reason: "cluster-runs", Msg: fmt.Sprintf("refusing to seed %s: cluster %s is released at %s and was born with %s for %s, not with this disk, so the data of %s are lost (or their volume is not mounted: then mount it and start this again), or another node has taken its place",
			dir, p.Last.Answer.ClusterID, at(out.Peers), diskWords(p.Last.Answer.Roster.Disk(a.plan.MemberID.String())), a.plan.Self.Name, a.me()), Commands: a.replacement(out.Peers)}
	case decision.RuleShared:
		x, y, _ := a.view.Roster.Shared()
		return &exit.Error{Reason: "disk-shared", Msg: fmt.Sprintf("%s and %s have one disk ID, %s: they share a directory, or the disk of one was copied from the other; nothing was seeded; give each member its own directory; if this one was copied, move its ID aside, and it gets a new one",
			a.nameOf(x), a.nameOf(y), a.view.Roster.Disk(x)), Commands: repair.MoveDiskID(a.Etcd.DataDir)}
	case decision.RuleReplaced:
		return &exit.Error{Reason: "disk-copied", Msg: fmt.Sprintf("refusing to release %s: the etcd at %s says that %s has already run and published itself, and it was not on this disk, which was seeded and never started: a copy of it runs elsewhere; "+
			"if that other disk is gone, replace the member", dir, at(out.Peers), a.me()), Commands: append(a.aside("not-released"), a.replacement(out.Peers)...)}
	case decision.RuleRemoved:
		return &exit.Error{Reason: "removed", Msg: fmt.Sprintf("refusing to release %s: the cluster %s runs at %s and does not list %s, or no longer: it was removed before it first started; move %s aside and add it",
			dir, a.state.ClusterID, at(out.Peers), a.me(), dir), Commands: append(a.aside("not-released"), a.addition(out.Peers)...)}
	case decision.RuleOtherRuns:
		p := &out.Peers[0]
		e := &exit.Error{Reason: "another-cluster-runs", Msg: fmt.Sprintf("the seed in %s is bound to cluster %s, and an etcd of cluster %s runs at %s, where %s should run: this roster cannot be completed; %s",
			dir, a.state.ClusterID, p.Last.ClusterID, p.Last.URL, p.Member.Name, a.committedWords())}
		if a.strange(p.Last.Members) {
			e.Msg += "; " + a.strangeWords(p.Last.Members)
			e.Commands = []string{a.etcdctl(out.Peers) + " member list"}
		} else {
			e.Commands = append(a.aside("not-released"), a.entry(out.Peers)...)
		}
		return e
	case decision.RulePendingWait:
		return a.pendingRefusal(out)
	case decision.RuleWait:
		return a.disagreement(out)
	default:
		return a.joinRefusal(out)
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
func (a *agent) place() string {
	text := "this node is " + a.plan.Self.Name + " (" + strings.Join(a.plan.Self.PeerURLs, ",") + "), its data-dir " + a.Etcd.DataDir
	if a.found != nil {
		text += ", the members come from " + sourceWords(a.Discovery.Source)
	}
	return text
}

// sourceWords is a source without its parameters and password, which may be long or secret.
func sourceWords(source string) string {
	u, err := url.Parse(source)
	if err != nil {
		return "the discovery source"
	}
	return hosturl.Shown(*u)
}

// stopped is the error of a wait that was interrupted.
func (a *agent) stopped(ctx context.Context) error {
	why := ""
	if _, cause := a.waiting.last(); cause != "" {
		why = " (" + cause + ")"
	}
	return fmt.Errorf("%w while waiting for the other members%s: %s", context.Cause(ctx), why, a.committedWords())
}

// tooLate is the error of a run whose time ran out before a step.
func (a *agent) tooLate(ctx context.Context, step decision.Step) error {
	if step == decision.StepOpenBarrier && a.blocked != nil {
		return a.noListenAddress(context.Cause(ctx)) // the time ran out between two tries
	}
	if step == decision.StepStage && a.rebirth != nil && !a.rebirth.chosen {
		return a.untoldInTime(ctx)
	}
	what := "release the seed"
	switch step {
	case decision.StepFind, decision.StepAwaitRecords:
		what = "ask discovery"
	case decision.StepOpenBarrier, decision.StepProbe:
		what = "ask the other members"
	case decision.StepStage:
		what = "read the snapshot"
	case decision.StepPrepare, decision.StepCommit, decision.StepSeedAlone:
		what = "write the seed"
	case decision.StepConsult, decision.StepAdmit, decision.StepClear, decision.StepFeed, decision.StepSetAside, decision.StepGiveUp:
		what = "join the running cluster"
	case decision.StepWait, decision.StepRelease, decision.StepRevoke, decision.StepKeep, decision.StepRefuse:
	}
	return &exit.Error{Status: exit.Disagree, Reason: "timeout", Msg: context.Cause(ctx).Error() + " before there was time to " + what + "; " + a.committedWords()}
}

// packageDefault is the refusal for the one-member localhost cluster that a distribution's
// package starts when it is installed. If it has a record, etcdinit has made it.
func (a *agent) packageDefault(size int) *exit.Error {
	s := a.state
	origin, commands := "that the etcd package started when it was installed", []string{"systemctl stop etcd"}
	if s.Record != nil {
		origin, commands = "that etcdinit seeded", nil
	}
	return &exit.Error{
		Status: exit.Foreign, Reason: "package-default",
		Msg: fmt.Sprintf("%s holds the one-member cluster %s of %s at %s %s, not a member of this %d-member cluster; if it is not in use, stop it and move it aside, then run this again",
			s.DataDir, s.ClusterID, phrase.Member(s.Self.Name, s.MemberID), strings.Join(s.Self.PeerURLs, ","), origin, size),
		Commands: append(commands, a.aside("package-default")...),
	}
}

// otherToken is the refusal for a pending seed that was made for another token.
func (a *agent) otherToken() *exit.Error {
	s := a.state
	stored := "another one"
	if s.Record != nil {
		stored = s.Record.Token
	}
	return &exit.Error{
		Reason: "another-token",
		Msg: fmt.Sprintf("%s holds a seed that was never released, for %s of cluster %s with the initial-cluster-token %s, and the configuration says %s; set the token back, or move the seed aside: no etcd has run on it",
			s.DataDir, phrase.Member(s.Self.Name, s.MemberID), s.ClusterID, stored, a.Etcd.Token()),
		Commands: a.aside("another-token"),
	}
}

// foreignRefusal is the refusal for another member's data.
func (a *agent) foreignRefusal(c seed.Comparison, plan *seed.Plan, record discovery.Peer, running []barrier.PeerView) error {
	s := a.state
	if s.PackageDefault {
		return a.packageDefault(len(plan.Members))
	}
	wanted := strings.Join(c.Wanted.PeerURLs, ",")
	if s.Pending && s.Pristine && c.StoredSelf.Name == c.Wanted.Name { // otherwise it may be another node's volume
		return &exit.Error{
			Status: exit.Foreign, Reason: "foreign-seed",
			Msg: fmt.Sprintf("%s holds a seed that was never released, for %s at %s of cluster %s, and this node is %s at %s; if that is right now, move the seed aside: no etcd has run on it",
				s.DataDir, phrase.Member(c.StoredSelf.Name, s.MemberID), strings.Join(c.StoredSelf.PeerURLs, ","), s.ClusterID, phrase.Member(c.Wanted.Name, plan.MemberID), wanted),
			Commands: a.aside("not-released"),
		}
	}
	e := &exit.Error{
		Status: exit.Foreign, Reason: "foreign-data",
		Msg: fmt.Sprintf("volume %s belongs to %s at %s of cluster %s, this node is %s at %s: nothing was changed; ",
			a.Etcd.DataDir, phrase.Member(c.StoredSelf.Name, s.MemberID), strings.Join(c.StoredSelf.PeerURLs, ","), s.ClusterID, phrase.Member(c.Wanted.Name, plan.MemberID), wanted),
	}
	if addressOf(c.StoredSelf.PeerURLs, record) {
		e.Reason = "address-stored"
		e.Msg += "the data have this node's address, the records have its name: start etcd here as it was started before, and run this command; then stop it, and start it with etcdinit again"
		e.Commands = []string{
			repair.Update(a.etcdctl([]barrier.PeerView{{Last: barrier.Sighting{URL: c.StoredSelf.PeerURLs[0]}}}), s.MemberID.String(), c.Wanted.PeerURLs),
		}
		return e
	}
	correct := repair.Update(a.etcdctl(running), s.MemberID.String(), c.Wanted.PeerURLs)
	switch same := c.StoredSelf.Name == c.Wanted.Name; {
	case same && len(running) > 0:
		e.Msg += "its cluster runs, and lists it at the old URL: if that has changed, tell the cluster, and start this again"
		e.Commands = []string{correct}
	case same:
		e.Msg += "if this member's URL has changed, put the old record back, start the cluster, and change the URL there first (" + repair.Update("etcdctl", s.MemberID.String(), c.Wanted.PeerURLs) + "); if the " + a.volume() + " is left from an earlier cluster, use a fresh one"
	default:
		e.Msg += "attach the " + a.volume() + " of " + c.Wanted.Name + ", or give this node the address of " + c.StoredSelf.Name
		if len(running) > 0 {
			e.Msg += "; or, if " + c.StoredSelf.Name + " has got this new name, tell its cluster: " + correct
		}
	}
	return e
}

// otherScheme says why the peers of this member would call it in vain, because etcd now listens with TLS and
// its URL is http, or the reverse; "" if that is not so. A cluster of one has no peers.
func (a *agent) otherScheme() string {
	if a.disk != decision.DiskOurs || a.state.Self == nil || len(a.state.Members) < 2 {
		return ""
	}
	stored, scheme := a.state.Self.PeerURLs, a.Etcd.PeerTLS.Scheme()
	if len(stored) == 0 || slices.ContainsFunc(stored, func(u string) bool { return strings.HasPrefix(u, scheme+"://") }) {
		return ""
	}
	return fmt.Sprintf("the cluster reaches %s at %s, and etcd's configuration says %s for peers: the other members cannot reach it", a.state.Self.Name, strings.Join(stored, ","), scheme)
}

// schemeRefusal is final if an etcd of the cluster has answered, and has no new URL for this member.
func schemeRefusal(words string, running []barrier.PeerView) *exit.Error {
	const undo = "undo that change of the configuration; a running cluster changes between http and https as etcd's own documentation describes"
	if len(running) == 0 {
		return &exit.Error{Status: exit.Disagree, Reason: "peer-scheme", Msg: words + "; nothing was changed, and no other member answers, so it is unknown whether the cluster has a new URL for it; if it has none, " + undo}
	}
	return &exit.Error{Status: exit.Config, Reason: "peer-scheme", Msg: words + "; nothing was changed: " + undo}
}

// otherScheme reports whether the URLs have the same hosts and ports, and http for https or the reverse.
func otherScheme(stored, wanted []string) bool {
	swap := strings.NewReplacer("http://", "https://", "https://", "http://")
	swapped := make([]string, 0, len(stored))
	for _, u := range stored {
		swapped = append(swapped, swap.Replace(u))
	}
	return hosturl.Same(swapped, wanted)
}

// volume names a data directory's storage, in the words of this environment.
func (a *agent) volume() string {
	if a.Discovery.Pod {
		return "volume (PVC)"
	}
	return "volume"
}

// addressOf reports whether the stored URLs have an address of this node's record, at its
// port.
func addressOf(stored []string, record discovery.Peer) bool {
	for _, u := range stored {
		addr, err := netip.ParseAddr(hosturl.Host(u))
		if err != nil || !slices.Contains(record.Addrs, addr.Unmap()) || !strings.HasSuffix(u, ":"+strconv.Itoa(int(record.Port))) {
			return false
		}
	}
	return len(stored) > 0
}

// copiedRefusal is the refusal for the data of a member that runs on another host.
func (a *agent) copiedRefusal() *exit.Error {
	s, last := a.state, &a.view.SelfLast
	who := "another run of etcdinit with this member's ID"
	if last.Kind == barrier.Etcd {
		who = "an etcd of its cluster " + last.ClusterID
	}
	return &exit.Error{Reason: "disk-copied", Msg: fmt.Sprintf("%s holds %s, no record has this node's addresses, and %s answers at the member's URL %s (from %s): this is a copy of its disk, or two machines run as this member; nothing was changed; stop one of them, or wipe the copy (%s)",
		s.DataDir, phrase.Member(s.Self.Name, s.MemberID), who, last.URL, last.Addr, a.other)}
}

func (a *agent) badWithoutWords() string {
	given := strings.Join(a.Without, " --without ")
	others := a.others()
	if len(others) == 0 {
		return fmt.Sprintf("--without %s: %s is the only member", given, a.plan.Self.Name)
	}
	for _, name := range a.Without {
		if !slices.Contains(others, name) {
			return fmt.Sprintf("--without %s: it is not among the other members, which are %s", name, strings.Join(others, ", "))
		}
	}
	return fmt.Sprintf("--without %s: it may name at most %d of the other members of %s, which is a minority of %d", given, (len(a.plan.Members)-1)/2, strings.Join(others, ", "), len(a.plan.Members))
}

// runningPeers are the peers at which an etcd answers, or this member itself if one answers only at its
// own URL.
func (a *agent) runningPeers(out decision.Outcome) []barrier.PeerView {
	if len(out.Peers) > 0 {
		return out.Peers
	}
	return []barrier.PeerView{{Member: a.view.Plan.Me(), Now: a.view.Self, Last: a.view.SelfLast}}
}

// runningRefusal is the refusal that this project exists for.
func (a *agent) runningRefusal(out decision.Outcome) *exit.Error {
	peers := a.runningPeers(out)
	complete := slices.IndexFunc(peers, func(p barrier.PeerView) bool { return !a.partial(p.Last.Members) })
	last := &peers[max(complete, 0)].Last
	mine := slices.IndexFunc(last.Members, func(l barrier.Member) bool { return hosturl.Same(l.PeerURLs, a.plan.Self.PeerURLs) })
	e := &exit.Error{Reason: "cluster-runs", Msg: fmt.Sprintf("refusing to seed %s: it is empty while other members are running: etcd %s of cluster %s (%d members) answers at %s; ",
		a.Etcd.DataDir, last.Version, last.ClusterID, len(last.Members), at(peers))}
	switch {
	case out.Rule == decision.RuleOwnEtcd: // a member that may be alive is never removed
		e.Msg += fmt.Sprintf("and %s, the URL of this member, is answered by an etcd of cluster %s: %s runs on another machine, or that URL leads to another member; correct the address, or, if this machine is to take its place, stop that etcd and start this again",
			strings.Join(a.plan.Self.PeerURLs, ","), a.view.SelfLast.ClusterID, a.plan.Self.Name)
		e.Commands = []string{a.etcdctl(peers) + " member list"}
	case mine >= 0:
		e.Msg += fmt.Sprintf("it lists %s, so the data of %s are lost (or their volume is not mounted: then mount it and start this again), and an empty member under its old ID can destroy acknowledged writes: remove it and add it as a learner, and the next start joins as that learner (or let --if-running=replace do all that)", strings.Join(a.plan.Self.PeerURLs, ","), a.plan.Self.Name)
		switch down, lost := a.withoutQuorum(last.Members); {
		case lost:
			e.Msg += "; but too many of its voters have lost their disks, so it can change no members: stop etcd on every node, and run this on all of them"
			e.Commands = []string{a.Commands.Etcdinit("rescue --rebirth --dry-run")}
			return e
		case down:
			e.Msg += a.downWords()
		}
		e.Commands = a.replacement(peers)
	case complete < 0:
		e.Msg += "it does not list its members yet: if it lists " + a.plan.Self.Name + ", remove and re-add this member"
		e.Commands = a.replacement(peers)
	case a.strange(last.Members):
		e.Msg += a.strangeWords(last.Members)
		e.Commands = []string{a.etcdctl(peers) + " member list"}
	default:
		e.Msg += fmt.Sprintf("it does not list %s, where this node plans a cluster of %d members: add it as a learner, and the next start joins as that learner (or let --if-running=join do that)", strings.Join(a.plan.Self.PeerURLs, ","), len(a.plan.Members)) + a.unfinishedRemovalWords()
		e.Commands = a.addition(peers)
	}
	if a.disk == decision.DiskPrepared {
		e.Msg += "; if no cluster should run there, etcd was started on a seed that was not released"
	}
	return e
}

// downWords are for a running cluster without a quorum.
func (a *agent) downWords() string {
	return "; too few of its voters run for that now: start the others first, or, if most disks are lost for good, stop etcd on every node and run on all of them: " + a.Commands.Etcdinit("rescue --rebirth --dry-run")
}

// withoutQuorum reports whether most voters of a running cluster are known not to run: this node is one
// of them, and the others are in the records, and no etcd answers there; lost: their agents say that
// their disks are empty, too.
func (a *agent) withoutQuorum(members []barrier.Member) (down, lost bool) {
	if a.partial(members) {
		return false, false
	}
	voters, runs, kept := 0, 0, 0
	for _, m := range members {
		if m.Learner {
			continue
		}
		voters++
		i := slices.IndexFunc(a.view.Peers, func(p barrier.PeerView) bool { return hosturl.Same(m.PeerURLs, p.Member.PeerURLs) })
		switch {
		case hosturl.Same(m.PeerURLs, a.plan.Self.PeerURLs):
		case i < 0 || a.view.Peers[i].Now.Etcd():
			runs, kept = runs+1, kept+1
		case a.view.Peers[i].Now != barrier.IsWaiting && a.view.Peers[i].Now != barrier.IsPrepared:
			kept++
		}
	}
	return runs <= voters/2, kept <= voters/2
}

// partial reports that a member list may be only the beginning of one. After a restart, etcd 3.4 and
// 3.5 add the members again one by one, and their client URLs after that.
func (a *agent) partial(members []barrier.Member) bool {
	return len(members) < len(a.plan.Members) && !slices.ContainsFunc(members, func(m barrier.Member) bool { return m.Started || !a.planned(m.PeerURLs) })
}

// strange reports whether a running cluster has no member of the records.
func (a *agent) strange(members []barrier.Member) bool {
	return len(members) > 0 && !slices.ContainsFunc(members, func(l barrier.Member) bool { return a.planned(l.PeerURLs) })
}

func (a *agent) strangeWords(members []barrier.Member) string {
	return "its members are " + phrase.List(members, ", ", func(l barrier.Member) string { return l.Name + "=" + strings.Join(l.PeerURLs, ",") }) + strangeCluster
}

// strangeCluster explains a running cluster that has no member of the records.
const strangeCluster = ", and the records have none of them: it is another cluster, or it knows its members by other URLs; in the first case, correct the records or stop that etcd; " +
	"in the second, run etcdinit on its members first, which prints how to tell them the records' URLs"

// planned reports whether a member that a running cluster lists is one of the plan's.
func (a *agent) planned(peerURLs []string) bool { return a.plannedName(peerURLs) != "" }

// plannedName is the plan's name for the member with these URLs; "" if the plan does not have it.
func (a *agent) plannedName(peerURLs []string) string {
	for _, m := range a.plan.Members {
		if hosturl.Same(m.PeerURLs, peerURLs) {
			return cmp.Or(m.Name, phrase.Unnamed)
		}
	}
	return ""
}

func (a *agent) me() string { return phrase.Member(a.plan.Self.Name, a.plan.MemberID) }

// others are the names of the plan's other members.
func (a *agent) others() []string {
	var list []string
	for _, p := range a.plan.Members {
		if p.ID != a.plan.MemberID {
			list = append(list, p.Name)
		}
	}
	slices.Sort(list)
	return list
}

// nameOf is the name of a member of the plan.
func (a *agent) nameOf(id string) string {
	for _, m := range a.plan.Members {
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
