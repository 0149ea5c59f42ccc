package barrier

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/roster"
)

// State is what an agent reports about its own disk. During a run it only advances, unless the
// directory itself changes.
type State string

// The states, in their order.
const (
	Waiting   State = "waiting"   // the disk is empty, the plan is known, nothing is written
	Prepared  State = "prepared"  // the disk has an ID and nothing more
	Committed State = "committed" // the seed is committed to a roster and marked as pending
	Released  State = "released"  // the pending marker is removed, and etcd may start
)

// Start is the state with which a run begins.
type Start struct {
	Nonce     string // new in every run
	Plan      Plan
	State     State
	Disk      roster.DiskID // from Prepared on
	Roster    roster.Roster // the roster that the disk is committed to, from Committed on
	ClusterID string        // set only for a seed without a roster
	Without   []string      // the names of the members that the roster leaves out
	// Withdrawn are the clusters whose seed was withdrawn on this disk. They are only reported, because
	// other members need them to withdraw their own seeds.
	Withdrawn []string
	// LogPosition is how far this disk's log of the old cluster goes, during a recovery. It is only reported.
	LogPosition *LogPosition
	// Restore is this member's choice of a snapshot to restore. It is only reported to the peers.
	Restore Restore
}

// Machine has what an agent knows. It is a value: no method changes its receiver. It does no
// I/O and has no clock.
type Machine struct {
	Start
	roundIsFresh bool // there was a round since the last change of state or plan
	peers        []peerState
	selfProbe    ProbeResult
	// lastProposal is the last complete proposal. It identifies an etcd of that bootstrap after the agent
	// beside it has exited.
	lastProposal roster.Roster
}

// peerState is what the rounds have shown about one peer.
type peerState struct {
	member              Member
	lastProbe           ProbeResult
	committedToMyRoster bool          // once set, it stays set
	listKey             string        // what an etcd of this agent's cluster lists
	listSince           time.Duration // when that list was first seen
	listStable          bool          // whether that list can be trusted not to be from a log replay
}

// NewMachine starts in the state of the disk.
func NewMachine(s Start) Machine {
	m := Machine{Start: s}
	if s.Roster != nil {
		m.ClusterID = formatID(s.Roster.ClusterID(s.Plan.Digest))
	}
	return m.Replan(s.Plan)
}

// Replan sets another plan. Everything known about the peers belonged to the old one and is
// dropped.
func (m Machine) Replan(plan Plan) Machine {
	m.Plan = plan
	m.roundIsFresh = false
	m.selfProbe = ProbeResult{}
	m.lastProposal = nil
	m.peers = nil
	for _, p := range plan.Others() {
		m.peers = append(m.peers, peerState{member: p, lastProbe: ProbeResult{PeerID: p.ID}})
	}
	return m
}

// Prepare records that the disk has an ID now.
func (m Machine) Prepare(disk roster.DiskID) Machine {
	m.State = Prepared
	m.Disk = disk
	m.roundIsFresh = false
	if p := m.proposal(); p != nil {
		m.lastProposal = rosterOf(p) // peers get it from now on, and may commit to it
	}
	return m
}

// Commit records that the disk is committed to a roster now.
func (m Machine) Commit(r roster.Roster) Machine {
	m.State = Committed
	m.Roster = r
	m.roundIsFresh = false
	m.ClusterID = formatID(r.ClusterID(m.Plan.Digest))
	m.peers = slices.Clone(m.peers) // The caller's Machine shares the slice, and must not change.
	for i := range m.peers {
		m.peers[i].committedToMyRoster = m.provesCommitted(&m.peers[i].lastProbe)
	}
	return m
}

// Release records that etcd may start on the disk now.
func (m Machine) Release() Machine {
	m.State = Released
	m.roundIsFresh = false
	return m
}

// Observe adds a complete round of probes. now is the time since boot, including the time that
// the machine slept, when the round ended.
func (m Machine) Observe(r Round, now time.Duration) Machine {
	m.roundIsFresh = true
	m.selfProbe = r.Self
	m.peers = slices.Clone(m.peers)
	for i := range m.peers {
		for j := range r.Peers {
			if s := &r.Peers[j]; s.PeerID == m.peers[i].member.ID {
				m.observePeer(&m.peers[i], s, now, r.Took)
			}
		}
	}
	if p := m.proposal(); p != nil {
		m.lastProposal = rosterOf(p)
	}
	return m
}

// observePeer records a peer's probe result s in k. The round has ended at now, and lasted took.
func (m Machine) observePeer(k *peerState, s *ProbeResult, now, took time.Duration) {
	k.lastProbe = *s
	k.committedToMyRoster = k.committedToMyRoster || m.provesCommitted(s)
	list := ""
	if m.committed() && s.Kind == Etcd && s.ClusterID == m.ClusterID {
		list = listKey(s.Members)
	}
	if list != k.listKey {
		k.listKey = list
		k.listSince = now
	}
	// An etcd that replays its log briefly shows an old list, so a list must last for stableListTime.
	// The answer may be as old as its round, so that time does not count.
	seenTwice := now-took-k.listSince >= stableListTime
	k.listStable = list != "" && (seenTwice || m.allStarted(s.Members))
}

// committed reports whether this disk is committed to a roster.
func (m Machine) committed() bool { return m.State == Committed || m.State == Released }

// provesCommitted reports whether a probe result proves that the member's disk is committed to this agent's roster.
func (m Machine) provesCommitted(s *ProbeResult) bool {
	if !m.committed() || m.Roster == nil {
		return false
	}
	now := m.status(s)
	return (now == IsCommitted || now == IsReleased) && s.Answer.Roster.Equal(m.Roster)
}

// allStarted reports whether a list has all members of this agent's roster, and all others as started.
// An etcd that is still replaying its log does not have such a list.
func (m Machine) allStarted(list []Member) bool {
	for _, p := range m.Plan.Members {
		i := slices.IndexFunc(list, func(l Member) bool { return l.ID == p.ID })
		if i < 0 {
			return false
		}
		inRoster := m.Roster == nil || m.Roster.Disk(p.ID) != "" // --without may leave members out.
		if inRoster && p.ID != m.Plan.SelfID && !list[i].Started {
			return false
		}
	}
	return true
}

// listKey returns a text by which member lists are compared. It is not empty even for an empty list.
func listKey(list []Member) string {
	var b strings.Builder
	b.WriteString("list")
	for _, l := range list {
		b.WriteString(" " + l.ID + plusMinus(l.Started))
	}
	return b.String()
}

// status returns what a probe result of a member means.
func (m Machine) status(s *ProbeResult) PeerStatus {
	switch s.Kind {
	case Agent:
		return m.agentStatus(s.PeerID, &s.Answer)
	case Etcd:
		return m.etcdStatus(s)
	case InvalidAnswer:
		return UnknownProcess
	case NoAnswer:
	}
	return Unreachable
}

func (m Machine) agentStatus(asked string, a *Answer) PeerStatus {
	switch {
	case a.MemberID != asked && !m.sameURLsInOtherPlan(asked, a):
		return WrongMember
	case a.Digest != m.Plan.Digest:
		return OtherPlan
	case a.State == Waiting:
		return IsWaiting
	case a.State == Prepared:
		return IsPrepared
	case a.State == Committed:
		return IsCommitted
	case a.State == Released:
		return IsReleased
	}
	return UnknownProcess
}

// sameURLsInOtherPlan reports whether the agent that answered has the peer URLs of the member that was asked, but
// another plan. Its ID may then differ, because it depends on the token and on the spelling of those URLs.
func (m Machine) sameURLsInOtherPlan(asked string, a *Answer) bool {
	if a.Digest == m.Plan.Digest {
		return false
	}
	want := slices.IndexFunc(m.Plan.Members, func(x Member) bool { return x.ID == asked })
	got := slices.IndexFunc(a.Members, func(x Member) bool { return x.ID == a.MemberID })
	return want >= 0 && got >= 0 && hosturl.Same(m.Plan.Members[want].PeerURLs, a.Members[got].PeerURLs)
}

// etcdStatus classifies the answer of an etcd. It relies on positive evidence only, because a member that is
// listed as not started may still have run.
func (m Machine) etcdStatus(s *ProbeResult) PeerStatus {
	if !m.committed() || s.ClusterID != m.ClusterID {
		return OtherCluster
	}
	othersStarted := false
	listed := false
	for _, l := range s.Members {
		if l.ID != m.Plan.SelfID {
			othersStarted = othersStarted || l.Started
			continue
		}
		if l.Started {
			return ListsMeAsStarted
		}
		listed = true
	}
	switch {
	case listed:
		return ListsMeAsUnstarted
	case othersStarted: // Without them, the list may be that of an etcd which replays its log.
		return DoesNotListMe
	}
	return ListInconclusive
}

// selfStatus returns what answers at this member's own URL. A bootstrap needs it only for messages, because
// the proposals of the others prove that they reach this run there.
func (m Machine) selfStatus() PeerStatus {
	s := &m.selfProbe
	if s.Kind == Agent && s.Answer.MemberID == m.Plan.SelfID {
		if s.Answer.Nonce == m.Nonce {
			return ThisRun
		}
		return Duplicate
	}
	own := *s
	own.PeerID = m.Plan.SelfID // Anything else is classified like the answer of a peer.
	return m.status(&own)
}

// MustProbeSelf reports whether each round must ask at this member's own URL. Before the release, the
// proposals of the others prove who answers there, so it is not needed if this run or nobody answered
// last. After the release, a copy of this disk must not be missed. It is also needed while an etcd
// runs, which may be this very member.
func (m Machine) MustProbeSelf() bool {
	known := m.selfStatus() == ThisRun || m.selfProbe.Cause == CauseNotAwaited
	etcdRuns := slices.ContainsFunc(m.peers, func(k peerState) bool { return k.lastProbe.Kind == Etcd })
	return !known || m.State == Released || etcdRuns
}

// proposal is the roster that this agent would commit to. For each member that is not left out, it has
// the disk and the run that answered at the member's URL. It is nil while one of them is missing.
func (m Machine) proposal() []ProposalEntry {
	if m.State != Prepared {
		return nil
	}
	p := make([]ProposalEntry, 0, len(m.Plan.Members))
	for _, member := range m.Plan.Members {
		if slices.Contains(m.Without, member.Name) {
			continue
		}
		entry := ProposalEntry{Member: member.ID, Disk: m.Disk, Nonce: m.Nonce}
		if member.ID != m.Plan.SelfID {
			entry.Disk, entry.Nonce = m.diskAndNonceOf(member.ID)
		}
		if entry.Disk == "" {
			return nil
		}
		p = append(p, entry)
	}
	return p
}

// diskAndNonceOf returns the disk and the run that answered at a member's URL. The disk is "" if there is none
// to propose.
func (m Machine) diskAndNonceOf(id string) (disk roster.DiskID, nonce string) {
	for i := range m.peers {
		k := &m.peers[i]
		if k.member.ID != id {
			continue
		}
		a := &k.lastProbe.Answer
		switch m.status(&k.lastProbe) {
		case IsPrepared:
			return a.Disk, a.Nonce
		case IsCommitted:
			return a.Roster.Disk(id), a.Nonce
		case OtherCluster: // Before this disk is committed, every etcd has this status.
			return m.pendingSeedDisk(id, k.lastProbe.ClusterID), ""
		case Unreachable, UnknownProcess, WrongMember, OtherPlan, IsWaiting, IsReleased,
			ListInconclusive, ListsMeAsUnstarted, ListsMeAsStarted, DoesNotListMe, ThisRun, Duplicate:
		}
	}
	return "", ""
}

// pendingSeedDisk returns the disk of a member whose etcd was started on a pending seed. It recognises
// that etcd by the cluster ID of a roster that this agent has proposed, or that a peer is committed
// to.
func (m Machine) pendingSeedDisk(id, cluster string) roster.DiskID {
	if m.lastProposal != nil && formatID(m.lastProposal.ClusterID(m.Plan.Digest)) == cluster {
		return m.lastProposal.Disk(id)
	}
	for i := range m.peers {
		s := &m.peers[i].lastProbe
		if m.status(s) == IsCommitted && formatID(s.Answer.Roster.ClusterID(m.Plan.Digest)) == cluster {
			return s.Answer.Roster.Disk(id)
		}
	}
	return ""
}

// agreed reports whether a peer accepts this agent's proposal p, whose roster is r. A prepared peer must
// propose the same disks and runs, and a committed peer must be committed to r. An etcd must have the
// cluster ID of r.
func (m Machine) agreed(k *peerState, p []ProposalEntry, r roster.Roster) bool {
	switch m.status(&k.lastProbe) {
	case IsPrepared:
		return slices.Equal(k.lastProbe.Answer.Proposal, p)
	case IsCommitted:
		return k.lastProbe.Answer.Roster.Equal(r)
	case OtherCluster: // Before this disk is committed, every etcd has this status.
		return k.lastProbe.ClusterID == formatID(r.ClusterID(m.Plan.Digest))
	case Unreachable, UnknownProcess, WrongMember, OtherPlan, IsWaiting, IsReleased,
		ListInconclusive, ListsMeAsUnstarted, ListsMeAsStarted, DoesNotListMe, ThisRun, Duplicate:
	}
	return false
}

// View returns the current view.
func (m Machine) View() View {
	v := View{
		Plan: m.Plan, State: m.State, Disk: m.Disk, Roster: m.Roster, ClusterID: m.ClusterID,
		Fresh: m.roundIsFresh, SelfStatus: m.selfStatus(), SelfProbe: m.selfProbe, Peers: make([]PeerView, len(m.peers)),
	}
	p := m.proposal()
	if p != nil { // Until the commit, the view shows the proposed roster.
		v.Roster = rosterOf(p)
		v.ClusterID = formatID(v.Roster.ClusterID(m.Plan.Digest))
	}
	for i := range m.peers {
		k := &m.peers[i]
		v.Peers[i] = PeerView{
			Member: k.member, Status: m.status(&k.lastProbe), LeftOut: slices.Contains(m.Without, k.member.Name),
			Agreed: p != nil && m.agreed(k, p, v.Roster), CommittedToMyRoster: k.committedToMyRoster,
			StableList: k.listStable, LastProbe: k.lastProbe,
		}
		v.RoundExtension = max(v.RoundExtension, k.lastProbe.extension)
		if v.Peers[i].Status == OtherCluster && m.State == Prepared {
			v.Peers[i].OnPendingSeed = m.pendingSeedDisk(k.member.ID, k.lastProbe.ClusterID) != ""
		}
	}
	return v
}

// Answer is what this agent tells a peer that asks.
func (m Machine) Answer() Answer {
	a := Answer{
		Format: Format, Digest: m.Plan.Digest, MemberID: m.Plan.SelfID, Nonce: m.Nonce, State: m.State,
		Disk: m.Disk, Proposal: m.proposal(), Without: m.Without, Withdrawn: m.Withdrawn,
		Members: m.Plan.Members, Content: sanitize(m.Plan.Content), LogPosition: m.LogPosition, Restore: m.Restore,
	}
	// A snapshot's file may have any name, but peers reject a whole answer with an invalid string.
	if invalidText(a.Restore.Snapshot) || invalidText(a.Restore.OwnChoice) {
		a.Restore.Snapshot = ""
		a.Restore.OwnChoice = ""
	}
	if m.committed() {
		a.ClusterID, a.Roster = m.ClusterID, m.Roster
	}
	return a
}

// String lists everything that the machine knows. Equal machines have equal text. Only tests call it.
func (m Machine) String() string {
	var b strings.Builder
	put := func(words ...string) {
		for _, w := range words {
			b.WriteString(w)
			b.WriteByte(' ')
		}
	}
	put(m.Nonce, m.Plan.Digest, string(m.State), string(m.Disk), m.ClusterID, plusMinus(m.roundIsFresh), m.selfStatus().String())
	for _, s := range m.lastProposal {
		put(string(s.Disk))
	}
	for i := range m.peers {
		k := &m.peers[i]
		a := &k.lastProbe.Answer
		put("/", k.member.ID, m.status(&k.lastProbe).String(), plusMinus(k.committedToMyRoster), plusMinus(k.listStable))
		put(k.listKey, k.listSince.String(), k.lastProbe.ClusterID)
		put(a.Nonce, string(a.Disk), a.ClusterID)
		for _, s := range a.Proposal {
			put(s.Member, string(s.Disk), s.Nonce)
		}
		for _, s := range a.Roster {
			put(string(s.Disk))
		}
	}
	return b.String()
}

func plusMinus(yes bool) string {
	if yes {
		return "+"
	}
	return "-"
}
