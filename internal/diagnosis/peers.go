package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/seed"
)

// awaited is the short form for the progress line.
func (f *Facts) awaited(out decision.Outcome) string {
	if text := f.joinAwaited(out); text != "" {
		return text
	}
	var list []string
	for i := range out.Peers {
		list = append(list, out.Peers[i].Member.Name+" ("+out.Peers[i].Summary()+")")
	}
	ready := len(f.Plan.Members) - len(list)
	return fmt.Sprintf("%d of %d members ready, awaiting %s", ready, len(f.Plan.Members), strings.Join(list, ", "))
}

// rows are the peers that the agent waits for.
func (f *Facts) rows(out decision.Outcome) []progress.Row {
	list := make([]progress.Row, 0, len(out.Peers))
	for i := range out.Peers {
		p := &out.Peers[i]
		row := progress.Row{Name: p.Member.Name, URL: cmp.Or(p.Last.URL, strings.Join(p.Member.PeerURLs, ",")), State: p.Summary(), Why: p.Last.Detail}
		if row.Why == "" || p.Refused != "" {
			row.Why = strings.TrimPrefix(f.PeerMessage(p), row.Name+" ")
		}
		list = append(list, row)
	}
	return list
}

// Why says for each peer why the run must wait.
func (f *Facts) Why(out decision.Outcome) string {
	if text := f.joinWhy(out); text != "" {
		return text
	}
	var parts []string
	for i := range out.Peers {
		parts = append(parts, f.PeerMessage(&out.Peers[i]))
	}
	for i := range f.View.Peers { // a peer that is fine for this node does not see this node
		p := &f.View.Peers[i]
		if p.Refused != "" && !slices.ContainsFunc(out.Peers, func(o barrier.PeerView) bool { return o.Member.ID == p.Member.ID }) {
			parts = append(parts, f.PeerMessage(p))
		}
	}
	if own := f.ownWords(); own != "" {
		parts = append(parts, own)
	}
	if hint := f.hint(out.Peers); hint != "" {
		parts = append(parts, hint)
	}
	return strings.Join(parts, "; ")
}

// unreachable reports that a peer does not answer, and TLS is not the reason.
func unreachable(p *barrier.PeerView) bool {
	return p.Status == barrier.Unreachable && p.Last.Trust == barrier.Trusted
}

// PeerMessage says what is known about a peer, and why its calls are refused here.
func (f *Facts) PeerMessage(p *barrier.PeerView) string {
	text := f.standing(p)
	if before := f.LastSeen[p.Member.ID]; before != "" && unreachable(p) {
		text += "; when it last answered: " + before
	}
	switch {
	case p.Refused != "" && strings.Contains(text, p.Refused):
		text += "; its calls get no answer here, for the same reason"
	case p.Refused != "":
		text += "; its calls get no answer here, as etcd would refuse them: " + p.Refused
	}
	return text
}

// silentWords says what is known about the reason why a peer does not answer.
func silentWords(p *barrier.PeerView, url string) string {
	name, detail := p.Member.Name, p.Last.Detail
	switch p.Last.Trust {
	case barrier.BadCert:
		return name + " has a certificate that etcd refuses (" + url + ": " + detail + ")"
	case barrier.RefusesMine:
		return name + " refuses this node's certificate, as etcd there would (" + url + ": " + detail + ")"
	case barrier.NoCommonTLS:
		return name + " and this node cannot agree on TLS (" + url + ": " + detail + "): compare cipher-suites, tls-min-version and tls-max-version"
	case barrier.Trusted:
	}
	switch {
	case p.OneWay || p.Contacted:
		detail += "; but it calls this node, so the connection is blocked in one direction (check the firewall there), or its address has changed"
	case p.Last.Cause == barrier.CauseTimeout:
		detail += "; check that no firewall drops packets to it"
	}
	return name + " is silent (" + url + ": " + detail + ")"
}

func (f *Facts) standing(p *barrier.PeerView) string {
	name, last := p.Member.Name, &p.Last
	url := cmp.Or(last.URL, strings.Join(p.Member.PeerURLs, ","))
	if text := f.untold(p); text != "" {
		return text
	}
	switch p.Status {
	case barrier.Unreachable:
		return silentWords(p, url)
	case barrier.Unknown:
		return name + " cannot be understood (" + url + ": " + last.Detail + ")"
	case barrier.WrongMember:
		return fmt.Sprintf("%s, the URL of %s, leads to the agent of member %s (at %s): a load balancer is in between, or the name points to another host", url, name, f.nameOf(last.Answer.MemberID), last.Addr)
	case barrier.OtherPlan:
		if theirs := last.Answer.Content; theirs != f.View.Plan.Content {
			return name + " restores " + cmp.Or(theirs, "nothing") + ", this node " + cmp.Or(f.View.Plan.Content, "nothing") + " (" + url + ")"
		}
		return name + " plans another cluster (" + string(last.Answer.State) + ", at " + last.Addr + "): " + f.planDiff(last.Answer.Members)
	case barrier.IsWaiting:
		if f.Disk == decision.DiskPending {
			return f.lostSeat(p)
		}
		return name + " has not committed yet (it is there, at " + url + ")"
	case barrier.IsPrepared:
		return f.preparedWords(p, url)
	case barrier.IsCommitted, barrier.IsReleased:
		return f.boundWords(p, url)
	case barrier.OtherCluster:
		return fmt.Sprintf("an etcd of another cluster (ID %s) answers for %s at %s", last.ClusterID, name, url)
	case barrier.Inconclusive, barrier.Unstarted, barrier.Started, barrier.Removed, barrier.ThisRun, barrier.Duplicate:
	}
	return name + " is " + p.Status.String() + " (" + url + ")"
}

// preparedWords says where a prepared peer does not agree: which disk it got at which member's
// URL.
func (f *Facts) preparedWords(p *barrier.PeerView, url string) string {
	name, theirs := p.Member.Name, p.Last.Answer.Proposal
	compare := "; compare the addresses that etcdinit discover prints here and on " + name + " (" + url + ")"
	switch {
	case f.Disk == decision.DiskPending && f.View.Roster.Disk(p.Member.ID) != p.Last.Answer.Disk:
		return f.lostSeat(p)
	case theirs == nil:
		return name + " has not committed yet (it does not see all members, at " + url + ")"
	case f.Disk == decision.DiskPending || f.Disk == decision.DiskNoMetadata:
		return name + " has not committed yet (it is prepared, at " + url + ")"
	}
	mine := f.View.Plan.Me()
	for _, s := range theirs {
		if s.Member == mine.ID && s.Disk != f.View.Disk {
			return fmt.Sprintf("%s sees another disk for %s (%s, this node's is %s): two hosts are %s, or DNS tells %s another address than this node's", name, mine.Name, s.Disk, f.View.Disk, mine.Name, name) + compare
		}
	}
	for _, m := range f.Plan.Members {
		id := m.ID.String()
		i := slices.IndexFunc(theirs, func(s barrier.ProposalEntry) bool { return s.Member == id })
		mine := f.View.Roster.Disk(id)
		switch {
		case f.View.Roster == nil:
		case i < 0 && mine != "":
			return fmt.Sprintf("%s leaves out %s (its --without), this node does not: give all members the same --without", name, m.Name)
		case i >= 0 && mine == "":
			return fmt.Sprintf("%s waits for %s, which this node leaves out (--without): give all members the same --without", name, m.Name)
		case i >= 0 && theirs[i].Disk != mine:
			return fmt.Sprintf("%s reaches another disk as %s (%s) than this node (%s): two hosts are %s, or the two resolve its name to different addresses", name, m.Name, theirs[i].Disk, mine, m.Name) + compare
		}
	}
	return name + " has not committed yet (it is prepared, at " + url + ")"
}

// boundWords says why a peer that is bound does not help this node.
func (f *Facts) boundWords(p *barrier.PeerView, url string) string {
	name, r := p.Member.Name, p.Last.Answer.Roster
	theirs := r.Disk(f.Plan.MemberID.String())
	switch {
	case f.Disk == decision.DiskPending:
		return fmt.Sprintf("%s is bound to another roster (cluster %s, disk %s; this seed: cluster %s, with disk %s for %s)", name, p.Last.Answer.ClusterID, p.Last.Answer.Disk, f.View.ClusterID, f.View.Roster.Disk(p.Member.ID), name)
	case theirs != "" && theirs != f.View.Disk && f.View.Disk != "":
		return fmt.Sprintf("%s is bound to a roster with another disk for %s (%s, this node's is %s): that disk was lost or moved after %s (%s) had committed", name, f.Plan.Self.Name, theirs, f.View.Disk, name, url)
	case theirs == "":
		return fmt.Sprintf("%s is bound to a roster that leaves out %s (its --without)", name, f.Plan.Self.Name)
	}
	for _, m := range f.View.Plan.Members {
		if r.Disk(m.ID) == "" && !slices.Contains(f.Without, m.Name) {
			return fmt.Sprintf("%s is bound to a roster that leaves out %s: give this node the same --without %s; %s can join later", name, m.Name, m.Name, m.Name)
		}
	}
	return name + " is " + p.Status.String() + " (" + url + ")"
}

// lostSeat reports that a disk of my roster is not where it was.
func (f *Facts) lostSeat(p *barrier.PeerView) string {
	return fmt.Sprintf("the roster of this seed names disk %s for %s, but %s answers at %s (%s): the first disk was lost, or its name now points to another host, since this member committed",
		f.View.Roster.Disk(p.Member.ID), p.Member.Name, otherDisk(p.Last.Answer.Disk), p.Last.URL, p.Last.Addr)
}

// ownWords says what is wrong with this member's own URL; "" if it leads here, or if a missing
// answer has no meaning.
func (f *Facts) ownWords() string {
	last := &f.View.SelfLast
	url := strings.Join(f.Plan.Self.PeerURLs, ",")
	switch f.View.Self {
	case barrier.ThisRun:
		return ""
	case barrier.Duplicate:
		if f.Dry && last.Answer.Disk == f.View.Disk {
			return "" // this node's own init, next to a command that only checks
		}
		mine := "this node"
		if f.Addr.IsValid() {
			mine = "this one at " + f.Addr.String()
		}
		return fmt.Sprintf("two agents have the identity of %s: %s with disk %s, and another run (%s, disk %s) that answers at %s from %s; stop one of them",
			f.me(), mine, cmp.Or(f.View.Disk, "none"), last.Answer.State, cmp.Or(last.Answer.Disk, "none"), url, last.Addr)
	case barrier.WrongMember:
		return fmt.Sprintf("this member's own peer URL %s leads to the agent of member %s (at %s): a load balancer is in between, or the name points to another host", url, f.nameOf(last.Answer.MemberID), last.Addr)
	case barrier.OtherCluster, barrier.Inconclusive, barrier.Unstarted, barrier.Started, barrier.Removed:
		return fmt.Sprintf("an etcd of cluster %s answers at this member's own peer URL %s: another node has its address", last.ClusterID, url)
	case barrier.OtherPlan:
		return fmt.Sprintf("an agent with another plan (at %s) answers at this member's own peer URL %s: another node has its address", last.Addr, url)
	case barrier.Unreachable, barrier.Unknown, barrier.IsWaiting, barrier.IsPrepared, barrier.IsCommitted, barrier.IsReleased:
	}
	if last.Trust != barrier.Trusted {
		return "this member's own certificate is refused at its own peer URL " + url + ": " + last.Detail
	}
	if f.reached() || f.Dry || f.Disk == decision.DiskNoMetadata { // the last two do not answer there
		return ""
	}
	return fmt.Sprintf("this member's own peer URL %s does not lead to it: %s (check that its name resolves to this node, and that listen-peer-urls covers it; behind NAT without hairpin this is normal)", url, last.Detail)
}

// reached reports whether any peer has called this node or proposes its disk: then its URL
// leads here for them.
func (f *Facts) reached() bool {
	return slices.ContainsFunc(f.View.Peers, func(p barrier.PeerView) bool {
		return slices.ContainsFunc(p.Last.Answer.Proposal, func(s barrier.ProposalEntry) bool { return s.Disk == f.View.Disk && s.Disk != "" }) ||
			p.Committed
	})
}

func otherDisk(d seed.DiskID) string {
	if d == "" {
		return "an empty disk"
	}
	return "disk " + string(d)
}

// planDiff compares two lists: - is only here, + is only there.
func (f *Facts) planDiff(theirs []barrier.Member) string {
	line := func(x barrier.Member) string { return x.Name + "=" + strings.Join(x.PeerURLs, ",") }
	var here, there []string
	ids := make(map[string]bool)
	for _, x := range f.View.Plan.Members {
		here = append(here, line(x))
		ids[x.ID] = true
	}
	sameIDs := len(theirs) == len(here)
	for _, x := range theirs {
		there = append(there, line(x))
		sameIDs = sameIDs && ids[x.ID]
	}
	var out []string
	for _, l := range here {
		if !slices.Contains(there, l) {
			out = append(out, "-"+l)
		}
	}
	for _, l := range there {
		if !slices.Contains(here, l) {
			out = append(out, "+"+l)
		}
	}
	switch {
	case len(out) > 0:
		return strings.Join(out, " ") + " (- here, + there)"
	case sameIDs:
		return "the same members with other roles (learners)"
	}
	return "the same members with another initial-cluster-token (here it is " + f.Etcd.Token() + ")"
}

// Seen says in words what was seen of a peer in addition to its state.
func Seen(p *barrier.PeerView) string {
	last := &p.Last
	parts := slices.Clone(last.Certs)
	switch last.Kind {
	case barrier.Etcd:
		parts = append(parts, fmt.Sprintf("etcd %s of cluster %s, %d members", last.Version, last.ClusterID, len(last.Members)))
	case barrier.Agent:
		text := fmt.Sprintf("etcdinit of member %s, %s", last.Answer.MemberID, last.Answer.State)
		if last.Answer.Disk != "" {
			text += ", disk " + string(last.Answer.Disk)
		}
		if last.Answer.ClusterID != "" {
			text += ", cluster " + last.Answer.ClusterID
		}
		parts = append(parts, text)
	case barrier.NoAnswer, barrier.Garbage:
		if len(parts) == 0 {
			parts = append(parts, last.Detail)
		}
	}
	return strings.Join(parts, "; ")
}
