package agent

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/seed"
)

// awaited is the short form for the progress line.
func (a *agent) awaited(out decision.Outcome) string {
	if text := a.joinAwaited(out); text != "" {
		return text
	}
	var list []string
	for i := range out.Peers {
		list = append(list, out.Peers[i].Member.Name+" ("+out.Peers[i].Word()+")")
	}
	ready := len(a.plan.Members) - len(list)
	return fmt.Sprintf("%d of %d members ready, awaiting %s", ready, len(a.plan.Members), strings.Join(list, ", "))
}

// rows are the peers that the agent waits for.
func (a *agent) rows(out decision.Outcome) []progress.Row {
	list := make([]progress.Row, 0, len(out.Peers))
	for i := range out.Peers {
		p := &out.Peers[i]
		row := progress.Row{Name: p.Member.Name, URL: cmp.Or(p.Last.URL, strings.Join(p.Member.PeerURLs, ",")), State: p.Word(), Why: p.Last.Detail}
		if row.Why == "" || p.Refused != "" {
			row.Why = strings.TrimPrefix(a.words(p), row.Name+" ")
		}
		was, ok := a.since[row.Name]
		if !ok || was.State != row.State {
			was = progress.Row{State: row.State, Since: time.Now()}
			a.since[row.Name] = was
		}
		row.Since = was.Since
		list = append(list, row)
	}
	return list
}

// why says for each peer why the run must wait.
func (a *agent) why(out decision.Outcome) string {
	if text := a.joinWhy(out); text != "" {
		return text
	}
	var parts []string
	for i := range out.Peers {
		parts = append(parts, a.words(&out.Peers[i]))
	}
	for i := range a.view.Peers { // a peer that is fine for this node does not see this node
		p := &a.view.Peers[i]
		if p.Refused != "" && !slices.ContainsFunc(out.Peers, func(o barrier.PeerView) bool { return o.Member.ID == p.Member.ID }) {
			parts = append(parts, a.words(p))
		}
	}
	if own := a.ownWords(); own != "" {
		parts = append(parts, own)
	}
	if hint := a.hint(out.Peers); hint != "" {
		parts = append(parts, hint)
	}
	return strings.Join(parts, "; ")
}

// rememberPeers keeps why the run waits for each peer. Members with the same --timeout end one after
// the other, and the last one must still say what they disagreed about.
func (a *agent) rememberPeers(out decision.Outcome) {
	seen := make(map[string]string)
	for i := range out.Peers {
		if p := &out.Peers[i]; unreachable(p) {
			seen[p.Member.ID] = a.lastSeen[p.Member.ID]
		} else {
			seen[p.Member.ID] = a.standing(p)
		}
	}
	a.lastSeen = seen
}

// unreachable reports that a peer does not answer, and TLS is not the reason.
func unreachable(p *barrier.PeerView) bool {
	return p.Now == barrier.Silent && p.Last.Trust == barrier.Trusted
}

// words says what is known about a peer, and why its calls are refused here.
func (a *agent) words(p *barrier.PeerView) string {
	text := a.standing(p)
	if before := a.lastSeen[p.Member.ID]; before != "" && unreachable(p) {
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
	case p.Called || p.Heard:
		detail += "; but it calls this node, so the connection is blocked in one direction (check the firewall there), or its address has changed"
	case strings.HasPrefix(detail, barrier.NoAnswerWithin):
		detail += "; check that no firewall drops packets to it"
	}
	return name + " is silent (" + url + ": " + detail + ")"
}

func (a *agent) standing(p *barrier.PeerView) string {
	name, last := p.Member.Name, &p.Last
	url := cmp.Or(last.URL, strings.Join(p.Member.PeerURLs, ","))
	if text := a.untold(p); text != "" {
		return text
	}
	switch p.Now {
	case barrier.Silent:
		return silentWords(p, url)
	case barrier.Unknown:
		return name + " cannot be understood (" + url + ": " + last.Detail + ")"
	case barrier.Astray:
		return fmt.Sprintf("%s, the URL of %s, leads to the agent of member %s (at %s): a load balancer is in between, or the name points to another host", url, name, a.nameOf(last.Answer.MemberID), last.Addr)
	case barrier.Differs:
		if theirs := last.Answer.Content; theirs != a.view.Plan.Content {
			return name + " restores " + cmp.Or(theirs, "nothing") + ", this node " + cmp.Or(a.view.Plan.Content, "nothing") + " (" + url + ")"
		}
		return name + " plans another cluster (" + string(last.Answer.State) + ", at " + last.Addr + "): " + a.planDiff(last.Answer.Members)
	case barrier.IsWaiting:
		if a.disk == decision.DiskPending {
			return a.lostSeat(p)
		}
		return name + " has not committed yet (it is there, at " + url + ")"
	case barrier.IsPrepared:
		return a.preparedWords(p, url)
	case barrier.IsCommitted, barrier.IsReleased:
		return a.boundWords(p, url)
	case barrier.Runs:
		return fmt.Sprintf("an etcd of another cluster (ID %s) answers for %s at %s", last.ClusterID, name, url)
	case barrier.Vague, barrier.Unstarted, barrier.Started, barrier.Removed, barrier.Mine, barrier.Double:
	}
	return name + " is " + p.Now.String() + " (" + url + ")"
}

// preparedWords says where a prepared peer does not agree: which disk it got at which member's
// URL.
func (a *agent) preparedWords(p *barrier.PeerView, url string) string {
	name, theirs := p.Member.Name, p.Last.Answer.Proposal
	compare := "; compare the addresses that etcdinit discover prints here and on " + name + " (" + url + ")"
	switch {
	case a.disk == decision.DiskPending && a.view.Roster.Disk(p.Member.ID) != p.Last.Answer.Disk:
		return a.lostSeat(p)
	case theirs == nil:
		return name + " has not committed yet (it does not see all members, at " + url + ")"
	case a.disk == decision.DiskPending || a.disk == decision.DiskFirst:
		return name + " has not committed yet (it is prepared, at " + url + ")"
	}
	mine := a.view.Plan.Me()
	for _, s := range theirs {
		if s.Member == mine.ID && s.Disk != a.view.Disk {
			return fmt.Sprintf("%s sees another disk for %s (%s, this node's is %s): two hosts are %s, or DNS tells %s another address than this node's", name, mine.Name, s.Disk, a.view.Disk, mine.Name, name) + compare
		}
	}
	for _, m := range a.plan.Members {
		id := m.ID.String()
		i := slices.IndexFunc(theirs, func(s barrier.Seat) bool { return s.Member == id })
		mine := a.view.Roster.Disk(id)
		switch {
		case a.view.Roster == nil:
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
func (a *agent) boundWords(p *barrier.PeerView, url string) string {
	name, r := p.Member.Name, p.Last.Answer.Roster
	theirs := r.Disk(a.plan.MemberID.String())
	switch {
	case a.disk == decision.DiskPending:
		return fmt.Sprintf("%s is bound to another roster (cluster %s, disk %s; this seed: cluster %s, with disk %s for %s)", name, p.Last.Answer.ClusterID, p.Last.Answer.Disk, a.view.ClusterID, a.view.Roster.Disk(p.Member.ID), name)
	case theirs != "" && theirs != a.view.Disk && a.view.Disk != "":
		return fmt.Sprintf("%s is bound to a roster with another disk for %s (%s, this node's is %s): that disk was lost or moved after %s (%s) had committed", name, a.plan.Self.Name, theirs, a.view.Disk, name, url)
	case theirs == "":
		return fmt.Sprintf("%s is bound to a roster that leaves out %s (its --without)", name, a.plan.Self.Name)
	}
	for _, m := range a.view.Plan.Members {
		if r.Disk(m.ID) == "" && !slices.Contains(a.Without, m.Name) {
			return fmt.Sprintf("%s is bound to a roster that leaves out %s: give this node the same --without %s; %s can join later", name, m.Name, m.Name, m.Name)
		}
	}
	return name + " is " + p.Now.String() + " (" + url + ")"
}

// lostSeat reports that a disk of my roster is not where it was.
func (a *agent) lostSeat(p *barrier.PeerView) string {
	return fmt.Sprintf("the roster of this seed names disk %s for %s, but %s answers at %s (%s): the first disk was lost, or its name now points to another host, since this member committed",
		a.view.Roster.Disk(p.Member.ID), p.Member.Name, otherDisk(p.Last.Answer.Disk), p.Last.URL, p.Last.Addr)
}

// ownWords says what is wrong with this member's own URL; "" if it leads here, or if a missing
// answer has no meaning.
func (a *agent) ownWords() string {
	last := &a.view.SelfLast
	url := strings.Join(a.plan.Self.PeerURLs, ",")
	switch a.view.Self {
	case barrier.Mine:
		return ""
	case barrier.Double:
		if a.dry && last.Answer.Disk == a.view.Disk {
			return "" // this node's own init, next to a command that only checks
		}
		mine := "this node"
		if a.found != nil && a.found.Addr.IsValid() {
			mine = "this one at " + a.found.Addr.String()
		}
		return fmt.Sprintf("two agents have the identity of %s: %s with disk %s, and another run (%s, disk %s) that answers at %s from %s; stop one of them",
			a.me(), mine, cmp.Or(a.view.Disk, "none"), last.Answer.State, cmp.Or(last.Answer.Disk, "none"), url, last.Addr)
	case barrier.Astray:
		return fmt.Sprintf("this member's own peer URL %s leads to the agent of member %s (at %s): a load balancer is in between, or the name points to another host", url, a.nameOf(last.Answer.MemberID), last.Addr)
	case barrier.Runs, barrier.Vague, barrier.Unstarted, barrier.Started, barrier.Removed:
		return fmt.Sprintf("an etcd of cluster %s answers at this member's own peer URL %s: another node has its address", last.ClusterID, url)
	case barrier.Differs:
		return fmt.Sprintf("an agent with another plan (at %s) answers at this member's own peer URL %s: another node has its address", last.Addr, url)
	case barrier.Silent, barrier.Unknown, barrier.IsWaiting, barrier.IsPrepared, barrier.IsCommitted, barrier.IsReleased:
	}
	if last.Trust != barrier.Trusted {
		return "this member's own certificate is refused at its own peer URL " + url + ": " + last.Detail
	}
	if a.reached() || a.dry || a.disk == decision.DiskFirst { // the last two do not answer there
		return ""
	}
	return fmt.Sprintf("this member's own peer URL %s does not lead to it: %s (check that its name resolves to this node, and that listen-peer-urls covers it; behind NAT without hairpin this is normal)", url, last.Detail)
}

// reached reports whether any peer has called this node or proposes its disk: then its URL
// leads here for them.
func (a *agent) reached() bool {
	return slices.ContainsFunc(a.view.Peers, func(p barrier.PeerView) bool {
		return slices.ContainsFunc(p.Last.Answer.Proposal, func(s barrier.Seat) bool { return s.Disk == a.view.Disk && s.Disk != "" }) ||
			p.Bound
	})
}

func otherDisk(d seed.DiskID) string {
	if d == "" {
		return "an empty disk"
	}
	return "disk " + string(d)
}

// planDiff compares two lists: - is only here, + is only there.
func (a *agent) planDiff(theirs []barrier.Member) string {
	line := func(x barrier.Member) string { return x.Name + "=" + strings.Join(x.PeerURLs, ",") }
	var here, there []string
	ids := make(map[string]bool)
	for _, x := range barrierPlan(a.plan).Members {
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
	return "the same members with another initial-cluster-token (here it is " + a.Etcd.Token() + ")"
}

// contradictionWords says what a check after the release has shown.
func (a *agent) contradictionWords(out decision.Outcome) string {
	if len(out.Peers) > 0 {
		return fmt.Sprintf("the etcd at %s lists %s as started", at(out.Peers), a.me())
	}
	return fmt.Sprintf("another run that is bound to the same roster (at %s) answers at this member's own URL %s", a.view.SelfLast.Addr, a.view.SelfLast.URL)
}

// disagreement is the refusal when the members have not agreed in time.
func (a *agent) disagreement(out decision.Outcome) *exit.Error {
	return &exit.Error{Reason: "peers-disagree", Msg: fmt.Sprintf("not all %d members agree to start: %s; %s", len(a.plan.Members), a.why(out), a.committedWords())}
}

// pendingRefusal is the error of a pending seed whose time is over: what is missing, and the
// way out if there is one.
func (a *agent) pendingRefusal(out decision.Outcome) *exit.Error {
	e := a.disagreement(out)
	if a.disk == decision.DiskFirst {
		e.Reason = "first-edition-seed"
		e.Msg += "; it was made by an earlier version of etcdinit: if none of its members was started, move it aside on every node"
		e.Commands = a.aside("first-edition")
		return e
	}
	if reason, words, commands := a.wayOut(); reason != "" {
		e.Reason, e.Commands = reason, commands
		e.Msg += "; " + words
	} else if !slices.ContainsFunc(out.Peers, func(p barrier.PeerView) bool { return p.Now != barrier.Silent }) {
		e.Msg += "; where the same command has already succeeded, start etcd: this node then continues"
	}
	return e
}

// wayOut says how to give up a roster that cannot be completed, as far as the answers and the records
// show that. A seed that was never released has no vote, so it can always be moved aside.
func (a *agent) wayOut() (reason, words string, commands []string) {
	const everywhere = "move this seed aside on each node that is bound to this roster"
	// Nothing is known about nodes that do not answer: they may have been released, and have data.
	const pending = "move this seed aside on each node where etcdinit inspect says (pending); if it was released on any, that node may have data: start etcd there instead, and this node continues"
	var bound []string
	for _, m := range a.view.Plan.Members {
		if slices.Contains(a.Without, m.Name) && a.view.Roster.Disk(m.ID) != "" {
			bound = append(bound, m.Name)
		}
	}
	switch diff := a.recordsDiffer(); {
	case a.disk != decision.DiskPending:
		return "", "", nil
	case a.proof.holds():
		return "roster-lost", "no write can have been acknowledged: too many of its disks have never been released; withdraw the seed on each of these nodes, while init runs on the others", []string{a.Commands.Etcdinit("withdraw")}
	case a.proof.tooFew:
		return "disks-lost", "the remaining disks cannot show whether a write was acknowledged on the lost ones: bring one of those back if you can; if they are lost for good, " + everywhere, a.aside("disks-lost")
	case len(bound) > 0:
		return "without-bound", "--without has no effect here: this seed is bound to the disk of " + strings.Join(bound, ", ") + " too; if that is lost for good, " + pending + "; then start again with --without", a.aside("disks-lost")
	case diff != "":
		return "records-changed", "the records have other members than this seed (" + diff + "); if they are right, " + pending, a.aside("old-records")
	}
	return "", "", nil
}

// recordsDiffer compares the members of a pending seed with the records; "" if they are the same, or
// not known.
func (a *agent) recordsDiffer() string {
	if a.disk != decision.DiskPending || a.found == nil || a.found.Self < 0 {
		return ""
	}
	plan, err := seed.New(a.spec(*a.found))
	if err != nil {
		return ""
	}
	return memberDiff(a.state.Compare(plan))
}

// uncalledWords says that other nodes answer but none calls; "" if that is not so.
func (a *agent) uncalledWords() string {
	if a.barrierOpened.IsZero() || time.Since(a.barrierOpened) < uncalledTime || a.dry || a.disk == decision.DiskFirst || a.reached() {
		return ""
	}
	var answer []string
	for i := range a.view.Peers {
		p := &a.view.Peers[i]
		switch {
		case p.LeftOut:
		case p.Heard || p.Now.Etcd():
			return ""
		case p.Now.Agrees() || p.Now == barrier.Differs:
			answer = append(answer, p.Member.Name)
		}
	}
	if len(answer) == 0 || len(a.plan.Self.PeerURLs) == 0 {
		return ""
	}
	raw := a.plan.Self.PeerURLs[0]
	u, _ := hosturl.Split(raw) // a plan's URLs were checked before
	return fmt.Sprintf("no peer calls this node, but %s can be reached from here: check that no firewall on this host drops port %d, and that %s leads to this node from the other nodes",
		strings.Join(answer, ", "), u.Port, raw)
}

// hint explains waits that have a usual cause, but only if the symptom was seen.
func (a *agent) hint(peers []barrier.PeerView) string {
	later, cut, source := len(peers) > 0, false, false
	for i := range peers {
		p := &peers[i]
		later = later && unreachable(p) && ordinal(p.Member.Name) > ordinal(a.plan.Self.Name) && ordinal(a.plan.Self.Name) >= 0
		source = source || strings.Contains(p.Last.Detail+p.Refused, barrier.ComesFrom)
		cut = cut || strings.Contains(p.Last.Detail, "closed the connection") || strings.Contains(p.Last.Detail, "reset by peer")
	}
	uncalled := a.uncalledWords()
	switch {
	case uncalled != "":
		return uncalled
	case source:
		return "etcd checks that a peer's certificate covers the address that it calls from: put the members' names or addresses into it, publish PTR records that match it, or set peer-skip-client-san-verification"
	case !a.Discovery.Pod:
	case later:
		return "only pods after this one do not answer: the StatefulSet needs podManagementPolicy: Parallel, because OrderedReady starts them only when this one is ready"
	case cut:
		return "connections are cut: the sidecar of a service mesh does not run yet during init containers, so exclude the peer port from the mesh, or run init as a sidecar after it"
	}
	return ""
}

// ordinal is only for a hint: no decision depends on a name.
func ordinal(name string) int {
	i := strings.LastIndexByte(name, '-')
	n, err := strconv.ParseUint(name[i+1:], 10, 31)
	if i < 0 || err != nil {
		return -1
	}
	return int(n)
}

// hostOf is the host of the URL that a peer was dialled at.
func hostOf(p *barrier.PeerView) string {
	if p.Last.URL != "" {
		return hosturl.Host(p.Last.URL)
	}
	return hosturl.FirstHost(p.Member.PeerURLs)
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
