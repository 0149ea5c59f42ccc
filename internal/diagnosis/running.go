package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/phrase"
)

// runningPeers are the peers at which an etcd answers, or this member itself if one answers only at its
// own URL.
func (f *Facts) runningPeers(out decision.Outcome) []barrier.PeerView {
	if len(out.Peers) > 0 {
		return out.Peers
	}
	return []barrier.PeerView{{Member: f.View.Plan.Me(), Status: f.View.Self, Last: f.View.SelfLast}}
}

// runningRefusal is the refusal that this project exists for.
func (f *Facts) runningRefusal(out decision.Outcome) *exit.Error {
	peers := f.runningPeers(out)
	complete := slices.IndexFunc(peers, func(p barrier.PeerView) bool { return !f.partial(p.Last.Members) })
	last := &peers[max(complete, 0)].Last
	mine := slices.IndexFunc(last.Members, func(l barrier.Member) bool { return hosturl.Same(l.PeerURLs, f.Plan.Self.PeerURLs) })
	e := &exit.Error{Reason: "cluster-runs", Msg: fmt.Sprintf("refusing to seed %s: it is empty while other members are running: etcd %s of cluster %s (%d members) answers at %s; ",
		f.Etcd.DataDir, last.Version, last.ClusterID, len(last.Members), at(peers))}
	switch {
	case out.Rule == decision.RuleOwnEtcd: // a member that may be alive is never removed
		e.Msg += fmt.Sprintf("and %s, the URL of this member, is answered by an etcd of cluster %s: %s runs on another machine, or that URL leads to another member; correct the address, or, if this machine is to take its place, stop that etcd and start this again",
			strings.Join(f.Plan.Self.PeerURLs, ","), f.View.SelfLast.ClusterID, f.Plan.Self.Name)
		e.Commands = []string{f.etcdctl(peers) + " member list"}
	case mine >= 0:
		e.Msg += fmt.Sprintf("it lists %s, so the data of %s are lost (or their volume is not mounted: then mount it and start this again), and an empty member under its old ID can destroy acknowledged writes: remove it and add it as a learner, and the next start joins as that learner (or let --if-running=replace do all that)", strings.Join(f.Plan.Self.PeerURLs, ","), f.Plan.Self.Name)
		switch down, lost := f.withoutQuorum(last.Members); {
		case lost:
			e.Msg += "; but too many of its voters have lost their disks, so it can change no members: stop etcd on every node, and run this on all of them"
			e.Commands = []string{f.Commands.Etcdinit("rescue --rebirth --dry-run")}
			return e
		case down:
			e.Msg += f.downWords()
		}
		e.Commands = f.replacement(peers)
	case complete < 0:
		e.Msg += "it does not list its members yet: if it lists " + f.Plan.Self.Name + ", remove and re-add this member"
		e.Commands = f.replacement(peers)
	case f.strange(last.Members):
		e.Msg += f.strangeWords(last.Members)
		e.Commands = []string{f.etcdctl(peers) + " member list"}
	default:
		e.Msg += fmt.Sprintf("it does not list %s, where this node plans a cluster of %d members: add it as a learner, and the next start joins as that learner (or let --if-running=join do that)", strings.Join(f.Plan.Self.PeerURLs, ","), len(f.Plan.Members)) + f.unfinishedRemovalWords()
		e.Commands = f.addition(peers)
	}
	if f.Disk == decision.DiskPrepared {
		e.Msg += "; if no cluster should run there, etcd was started on a seed that was not released"
	}
	return e
}

// downWords are for a running cluster without a quorum.
func (f *Facts) downWords() string {
	return "; too few of its voters run for that now: start the others first, or, if most disks are lost for good, stop etcd on every node and run on all of them: " + f.Commands.Etcdinit("rescue --rebirth --dry-run")
}

// withoutQuorum reports whether most voters of a running cluster are known not to run: this node is one
// of them, and the others are in the records, and no etcd answers there; lost: their agents say that
// their disks are empty, too.
func (f *Facts) withoutQuorum(members []barrier.Member) (down, lost bool) {
	if f.partial(members) {
		return false, false
	}
	voters, runs, kept := 0, 0, 0
	for _, m := range members {
		if m.Learner {
			continue
		}
		voters++
		i := slices.IndexFunc(f.View.Peers, func(p barrier.PeerView) bool { return hosturl.Same(m.PeerURLs, p.Member.PeerURLs) })
		switch {
		case hosturl.Same(m.PeerURLs, f.Plan.Self.PeerURLs):
		case i < 0 || f.View.Peers[i].Status.Etcd():
			runs, kept = runs+1, kept+1
		case f.View.Peers[i].Status != barrier.IsWaiting && f.View.Peers[i].Status != barrier.IsPrepared:
			kept++
		}
	}
	return runs <= voters/2, kept <= voters/2
}

// partial reports that a member list may be only the beginning of one. After a restart, etcd 3.4 and
// 3.5 add the members again one by one, and their client URLs after that.
func (f *Facts) partial(members []barrier.Member) bool {
	return len(members) < len(f.Plan.Members) && !slices.ContainsFunc(members, func(m barrier.Member) bool { return m.Started || !f.planned(m.PeerURLs) })
}

// strange reports whether a running cluster has no member of the records.
func (f *Facts) strange(members []barrier.Member) bool {
	return len(members) > 0 && !slices.ContainsFunc(members, func(l barrier.Member) bool { return f.planned(l.PeerURLs) })
}

func (f *Facts) strangeWords(members []barrier.Member) string {
	return "its members are " + phrase.List(members, ", ", func(l barrier.Member) string { return l.Name + "=" + strings.Join(l.PeerURLs, ",") }) + strangeCluster
}

// strangeCluster explains a running cluster that has no member of the records.
const strangeCluster = ", and the records have none of them: it is another cluster, or it knows its members by other URLs; in the first case, correct the records or stop that etcd; " +
	"in the second, run etcdinit on its members first, which prints how to tell them the records' URLs"

// planned reports whether a member that a running cluster lists is one of the plan's.
func (f *Facts) planned(peerURLs []string) bool { return f.plannedName(peerURLs) != "" }

// plannedName is the plan's name for the member with these URLs; "" if the plan does not have it.
func (f *Facts) plannedName(peerURLs []string) string {
	for _, m := range f.Plan.Members {
		if hosturl.Same(m.PeerURLs, peerURLs) {
			return cmp.Or(m.Name, phrase.Unnamed)
		}
	}
	return ""
}
