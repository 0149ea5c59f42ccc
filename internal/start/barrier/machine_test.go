package barrier

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/base/roster"
)

// Disk IDs for tests, in the form that the protocol requires.
var (
	diskA = roster.DiskID(strings.Repeat("a", 32))
	diskB = roster.DiskID(strings.Repeat("b", 32))
	diskC = roster.DiskID(strings.Repeat("c", 32))
	diskX = roster.DiskID(strings.Repeat("e", 32))
)

func trio() Plan {
	return Plan{Digest: "d", SelfID: "a1", Members: []Member{
		{ID: "a1", Name: "a", PeerURLs: []string{"http://192.0.2.1:2380"}},
		{ID: "b1", Name: "b", PeerURLs: []string{"http://192.0.2.2:2380"}},
		{ID: "c2", Name: "c", PeerURLs: []string{"http://192.0.2.3:2380"}},
	}}
}

func abc(a, b, c roster.DiskID) roster.Roster {
	return roster.Roster{{Member: "a1", Disk: a}, {Member: "b1", Disk: b}, {Member: "c2", Disk: c}}
}

func allThree() roster.Roster { return abc(diskA, diskB, diskC) }

// proposed is a proposal of allThree with the given runs.
func proposed(a, b, c string) []ProposalEntry {
	return []ProposalEntry{
		{Member: "a1", Disk: diskA, Nonce: a},
		{Member: "b1", Disk: diskB, Nonce: b},
		{Member: "c2", Disk: diskC, Nonce: c},
	}
}

func start(state State) Start {
	s := Start{Nonce: "me", Plan: trio(), State: state}
	if state != Waiting {
		s.Disk = diskA
	}
	if state == Committed || state == Released {
		s.Roster = allThree()
	}
	return s
}

func agentAt(id, nonce string, state State) ProbeResult {
	a := Answer{Format: Format, Digest: "d", MemberID: id, Nonce: nonce, State: state}
	if state != Waiting {
		a.Disk = allThree().Disk(id)
	}
	if state == Committed || state == Released {
		a.Roster = allThree()
		a.ClusterID = formatID(a.Roster.ClusterID("d"))
	}
	return ProbeResult{PeerID: id, Kind: Agent, Answer: a}
}

func proposing(s ProbeResult, p []ProposalEntry) ProbeResult {
	s.Answer.Proposal = p
	return s
}

func committedTo(s ProbeResult, r roster.Roster) ProbeResult {
	s.Answer.Roster, s.Answer.Disk = r, r.Disk(s.Answer.MemberID)
	return s
}

func mine() string { return formatID(allThree().ClusterID("d")) }

func etcdAt(id, cluster string, listed ...Member) ProbeResult {
	return ProbeResult{PeerID: id, Kind: Etcd, ClusterID: cluster, Members: listed}
}

func unreachable(id string) ProbeResult { return ProbeResult{PeerID: id} }

func withDigest(s ProbeResult, digest string) ProbeResult {
	s.Answer.Digest = digest
	return s
}

func withMember(s ProbeResult, id string) ProbeResult {
	s.Answer.MemberID = id
	return s
}

func round(peers ...ProbeResult) Round { return Round{Peers: peers} }

// TestStatus: what one probe result of b means for a, whose disk is committed.
func TestStatus(t *testing.T) {
	for _, tt := range []struct {
		name string
		s    ProbeResult
		want PeerStatus
	}{
		{"no answer", unreachable("b1"), Unreachable},
		{"garbage", ProbeResult{PeerID: "b1", Kind: InvalidAnswer}, UnknownProcess},
		{"waiting", agentAt("b1", "n", Waiting), IsWaiting},
		{"prepared", agentAt("b1", "n", Prepared), IsPrepared},
		{"committed", agentAt("b1", "n", Committed), IsCommitted},
		{"released", agentAt("b1", "n", Released), IsReleased},
		{"a state of the future", agentAt("b1", "n", "dancing"), UnknownProcess},
		{"another plan", withDigest(agentAt("b1", "n", Committed), "x"), OtherPlan},
		{"another member", withMember(agentAt("b1", "n", Committed), "c2"), WrongMember},
		{"myself behind a load balancer", withMember(agentAt("b1", "me", Waiting), "a1"), WrongMember},
		{"etcd before its first election", etcdAt("b1", mine(), Member{ID: "a1"}, Member{ID: "b1"}, Member{ID: "c2"}), ListsMeAsUnstarted},
		{"etcd that lists nobody yet", etcdAt("b1", mine()), ListInconclusive},
		{"etcd, I am not started", etcdAt("b1", mine(), Member{ID: "a1"}, Member{ID: "b1", Started: true}), ListsMeAsUnstarted},
		{"etcd, I am started", etcdAt("b1", mine(), Member{ID: "b1", Started: true}, Member{ID: "a1", Started: true}), ListsMeAsStarted},
		{"etcd, I am not listed", etcdAt("b1", mine(), Member{ID: "b1", Started: true}, Member{ID: "c2"}), DoesNotListMe},
		{"etcd, I am not listed, nobody has published", etcdAt("b1", mine(), Member{ID: "b1"}), ListInconclusive},
		{"another cluster", etcdAt("b1", "c9", Member{ID: "a1", Started: true}), OtherCluster},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := NewMachine(start(Committed)).Observe(round(tt.s, unreachable("c2")), 0)
			if got := m.View().Peers[0].Status; got != tt.want {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}

// TestStatusUncommitted: for a disk that is not committed, every etcd only counts as running.
func TestStatusUncommitted(t *testing.T) {
	for _, state := range []State{Waiting, Prepared} {
		m := NewMachine(start(state)).Observe(round(etcdAt("b1", mine(), Member{ID: "a1"}), unreachable("c2")), 0)
		if got := m.View().Peers[0].Status; got != OtherCluster {
			t.Errorf("%s: got the status %v, want OtherCluster", state, got)
		}
	}
}

// TestOtherToken: with another token all IDs are different; the URLs identify the member.
func TestOtherToken(t *testing.T) {
	s := withMember(withDigest(agentAt("b1", "n", Waiting), "x"), "f9")
	s.Answer.Members = []Member{{ID: "f9", Name: "b", PeerURLs: []string{"http://192.0.2.2:2380"}}}
	if got := NewMachine(start(Waiting)).Observe(round(s), 0).View().Peers[0].Status; got != OtherPlan {
		t.Errorf("at its URL: %v", got)
	}
	s.Answer.Members[0].PeerURLs[0] = "http://[::FFFF:192.0.2.2]:2380"
	if got := NewMachine(start(Waiting)).Observe(round(s), 0).View().Peers[0].Status; got != OtherPlan {
		t.Errorf("at its URL in another spelling: %v", got)
	}
	s.Answer.Members[0].PeerURLs[0] = "http://192.0.2.3:2380"
	if got := NewMachine(start(Waiting)).Observe(round(s), 0).View().Peers[0].Status; got != WrongMember {
		t.Errorf("at another's URL: %v", got)
	}
	// An agent never reports this: its own member is not in its plan, or its URL is another one
	// under the same digest.
	s.Answer.Members[0].ID = "f8"
	if got := NewMachine(start(Waiting)).Observe(round(s), 0).View().Peers[0].Status; got != WrongMember {
		t.Errorf("not in its own plan: %v", got)
	}
	s.Answer.Members = []Member{{ID: "f9", Name: "b", PeerURLs: []string{"http://192.0.2.2:2380"}}}
	if got := NewMachine(start(Waiting)).Observe(round(withDigest(s, "d")), 0).View().Peers[0].Status; got != WrongMember {
		t.Errorf("another ID under one digest: %v", got)
	}
}

// TestOtherTokenOfFirstMember is TestOtherToken for the first member of the plan.
func TestOtherTokenOfFirstMember(t *testing.T) {
	s := start(Waiting)
	s.Plan.SelfID = "b1"
	a := withMember(withDigest(agentAt("a1", "n", Waiting), "x"), "f9")
	a.Answer.Members = []Member{{ID: "f9", Name: "a", PeerURLs: s.Plan.Members[0].PeerURLs}}
	assert.Equal(t, OtherPlan, NewMachine(s).Observe(round(a), 0).View().Peers[0].Status)
}

// TestSelf: what answers at this member's own URL.
func TestSelf(t *testing.T) {
	for _, tt := range []struct {
		name string
		s    ProbeResult
		want PeerStatus
	}{
		{"this run", agentAt("a1", "me", Waiting), ThisRun},
		{"this run, before it planned again", withDigest(agentAt("a1", "me", Waiting), "old"), ThisRun},
		{"another run", agentAt("a1", "other", Committed), Duplicate},
		{"another member", agentAt("b1", "n", Waiting), WrongMember},
		{"nothing", unreachable("a1"), Unreachable},
		{"garbage", ProbeResult{PeerID: "a1", Kind: InvalidAnswer}, UnknownProcess},
		{"a rejected answer with my ID", ProbeResult{Kind: InvalidAnswer, Answer: Answer{MemberID: "a1", Nonce: "other"}}, UnknownProcess},
		{"etcd of mine", etcdAt("a1", mine(), Member{ID: "a1"}), ListsMeAsUnstarted},
		{"etcd of mine, which is me", etcdAt("a1", mine(), Member{ID: "a1", Started: true}), ListsMeAsStarted},
		{"etcd of others", etcdAt("a1", "c9"), OtherCluster},
	} {
		t.Run(tt.name, func(t *testing.T) {
			v := NewMachine(start(Committed)).Observe(Round{Self: tt.s}, 0).View()
			if v.SelfStatus != tt.want || v.SelfProbe.Kind != tt.s.Kind {
				t.Errorf("got %v (%v), want %v", v.SelfStatus, v.SelfProbe.Kind, tt.want)
			}
		})
	}
}

// TestProposal: the roster that a prepared disk would be committed to.
func TestProposal(t *testing.T) {
	b, c := agentAt("b1", "nb", Prepared), agentAt("c2", "nc", Prepared)
	for _, tt := range []struct {
		name    string
		without []string
		b, c    ProbeResult
		want    []ProposalEntry
	}{
		{"all prepared", nil, b, c, proposed("me", "nb", "nc")},
		{"one waits", nil, b, agentAt("c2", "nc", Waiting), nil},
		{"one is unreachable", nil, b, unreachable("c2"), nil},
		{"one is released", nil, b, agentAt("c2", "nc", Released), nil},
		{"one has another plan", nil, b, withDigest(c, "x"), nil},
		{"one is committed", nil, b, agentAt("c2", "nc", Committed), proposed("me", "nb", "nc")},
		{"an unknown etcd", nil, b, etcdAt("c2", "c9"), nil},
		{"an etcd of a committed peer's roster", nil, agentAt("b1", "nb", Committed), etcdAt("c2", mine()), proposed("me", "nb", "")},
		{"one left out", []string{"c"}, b, unreachable("c2"), proposed("me", "nb", "")[:2]},
		{"one left out that answers", []string{"c"}, b, c, proposed("me", "nb", "")[:2]},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := start(Prepared)
			s.Without = tt.without
			m := NewMachine(s).Observe(round(tt.b, tt.c), 0)
			if got := m.Answer().Proposal; !slices.Equal(got, tt.want) {
				t.Errorf("got %v, want %v", got, tt.want)
			}
			if v := m.View(); (v.Roster == nil) != (tt.want == nil) || v.Roster != nil && v.ClusterID != formatID(v.Roster.ClusterID("d")) {
				t.Errorf("view: roster %v, cluster %s", v.Roster, v.ClusterID)
			}
			if tt.want == nil {
				assert.False(t, m.View().Peers[0].Agreed, "a peer agrees although nothing is proposed")
			}
		})
	}
	for _, state := range []State{Waiting, Committed, Released} {
		if p := NewMachine(start(state)).Observe(round(b, c), 0).Answer().Proposal; p != nil {
			t.Errorf("%s proposes %v", state, p)
		}
	}
}

// TestAgreed: what rule 1 requires of one peer.
func TestAgreed(t *testing.T) {
	all := proposed("me", "nb", "nc")
	c := proposing(agentAt("c2", "nc", Prepared), all)
	for _, tt := range []struct {
		name string
		b    ProbeResult
		want bool
	}{
		{"the same", proposing(agentAt("b1", "nb", Prepared), all), true},
		{"no proposal yet", agentAt("b1", "nb", Prepared), false},
		{"another run of mine", proposing(agentAt("b1", "nb", Prepared), proposed("other", "nb", "nc")), false},
		{"another run of c", proposing(agentAt("b1", "nb", Prepared), proposed("me", "nb", "x")), false},
		{"one entry less", proposing(agentAt("b1", "nb", Prepared), all[:2]), false},
		{"committed to it", agentAt("b1", "nb", Committed), true},
		{"committed to another", committedTo(agentAt("b1", "nb", Committed), abc(diskX, diskB, diskC)), false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			v := NewMachine(start(Prepared)).Observe(round(tt.b, c), 0).View()
			if v.Peers[0].Agreed != tt.want || !v.Peers[1].Agreed {
				t.Errorf("b agrees: %t, c agrees: %t; want %t and true", v.Peers[0].Agreed, v.Peers[1].Agreed, tt.want)
			}
		})
	}
}

// TestEtcdOfProposedRosterCounts: an etcd of a bootstrap that I propose, or to which a peer is committed.
func TestEtcdOfProposedRosterCounts(t *testing.T) {
	b, c := agentAt("b1", "nb", Prepared), agentAt("c2", "nc", Prepared)
	whole := NewMachine(start(Prepared)).Observe(round(b, c), 0)
	view := func(m Machine, peers ...ProbeResult) PeerView { return m.Observe(round(peers...), 0).View().Peers[0] }
	if p := view(whole, etcdAt("b1", mine()), c); !p.OnPendingSeed || !p.Agreed {
		t.Errorf("of my last proposal: %+v", p)
	}
	if p := view(NewMachine(start(Prepared)), etcdAt("b1", mine()), c); p.OnPendingSeed {
		t.Error("of a bootstrap that nobody has told of")
	}
	if p := view(NewMachine(start(Prepared)), etcdAt("b1", mine()), agentAt("c2", "nc", Committed)); !p.OnPendingSeed || !p.Agreed {
		t.Errorf("of the bootstrap that c is committed to: %+v", p)
	}
	if p := view(whole, etcdAt("b1", "c9"), c); p.OnPendingSeed || p.Agreed {
		t.Error("of another bootstrap")
	}
	if p := view(NewMachine(start(Prepared)), etcdAt("b1", "c9"), agentAt("c2", "nc", Committed)); p.OnPendingSeed || p.Agreed {
		t.Error("of another bootstrap than the one that c is committed to")
	}
	if p := view(NewMachine(start(Prepared)), etcdAt("b1", mine()), agentAt("c2", "nc", Released)); p.OnPendingSeed {
		t.Error("of the bootstrap that c is released under: nothing is counted then")
	}
	noID := view(NewMachine(start(Waiting)), etcdAt("b1", mine()), agentAt("c2", "nc", Committed))
	assert.False(t, noID.OnPendingSeed, "a disk without an ID is in no roster, so that etcd counts as a running cluster")
	// The proposal is made as soon as the disk has its ID: peers get it.
	fresh := NewMachine(start(Waiting)).Observe(round(b, c), 0).Prepare(diskA)
	if fresh.Answer().Proposal == nil {
		t.Fatal("nothing is proposed")
	}
	if p := view(fresh, etcdAt("b1", mine()), c); !p.OnPendingSeed {
		t.Error("of the proposal that was made by the disk's own ID")
	}
	// With another plan, everything known about the peers is gone.
	other := trio()
	other.Digest = "e"
	if p := whole.Replan(other).Observe(round(etcdAt("b1", mine()), withDigest(c, "e")), 0).View().Peers[0]; p.OnPendingSeed {
		t.Error("of a proposal for another plan")
	}
}

// TestCommitted: the result of a sequence of probe results of b.
func TestCommitted(t *testing.T) {
	c, r := agentAt("b1", "1", Committed), agentAt("b1", "1", Released)
	for _, tt := range []struct {
		name string
		seen []ProbeResult
		want bool
	}{
		{"waiting", []ProbeResult{agentAt("b1", "1", Waiting)}, false},
		{"prepared", []ProbeResult{agentAt("b1", "1", Prepared)}, false},
		{"committed", []ProbeResult{c}, true},
		{"released", []ProbeResult{r}, true},
		{"committed to another roster", []ProbeResult{committedTo(c, abc(diskA, diskX, diskC))}, false},
		{"committed, then unreachable", []ProbeResult{c, unreachable("b1")}, true},
		{"committed, then another disk", []ProbeResult{c, agentAt("b1", "2", Waiting)}, true},
		{"committed, then another plan", []ProbeResult{c, withDigest(c, "x")}, true},
		{"committed, then etcd", []ProbeResult{c, etcdAt("b1", mine())}, true},
		{"an etcd alone", []ProbeResult{etcdAt("b1", mine())}, false},
		{"another member", []ProbeResult{withMember(c, "c2")}, false},
		{"another plan", []ProbeResult{withDigest(c, "x")}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := NewMachine(start(Committed))
			for _, s := range tt.seen {
				m = m.Observe(round(s), 0)
			}
			if got := m.View().Peers[0].CommittedToMyRoster; got != tt.want {
				t.Errorf("got %t", got)
			}
		})
	}
	// Sightings before this member's own commit count, if they are of the same roster.
	m := NewMachine(start(Prepared)).Observe(round(c, committedTo(agentAt("c2", "1", Committed), abc(diskX, diskB, diskC))),
		0).Commit(allThree())
	if v := m.View(); !v.Peers[0].CommittedToMyRoster || v.Peers[1].CommittedToMyRoster {
		t.Errorf("after the commit: b %t, c %t", v.Peers[0].CommittedToMyRoster, v.Peers[1].CommittedToMyRoster)
	}
}

// TestStableList: which lists of an etcd of this agent's cluster count.
func TestStableList(t *testing.T) {
	none := []Member{{ID: "a1"}, {ID: "b1"}, {ID: "c2"}}
	some := []Member{{ID: "a1"}, {ID: "b1", Started: true}, {ID: "c2"}}
	all := []Member{{ID: "a1"}, {ID: "b1", Started: true}, {ID: "c2", Started: true}}
	type look struct {
		at   time.Duration
		list []Member
		id   string
	}
	at := func(ms int, list []Member) look { return look{time.Duration(ms) * time.Millisecond, list, mine()} }
	for _, tt := range []struct {
		name  string
		looks []look
		want  bool
	}{
		{"once", []look{at(0, none)}, false},
		{"twice at once", []look{at(0, none), at(999, none)}, false},
		{"a second apart", []look{at(0, none), at(1000, none)}, true},
		{"a second apart, with others between", []look{at(0, none), at(500, some), at(1000, none)}, false},
		{"a second apart, from the last change on", []look{at(0, none), at(500, some), at(1500, some)}, true},
		{"all others have published", []look{at(0, all)}, true},
		{"an empty list", []look{at(0, nil), at(1000, nil)}, true},
		{"another cluster between", []look{at(0, none), {500, none, "c9"}, at(1000, none)}, false},
		{"another cluster", []look{{0, all, "c9"}, {time.Minute, all, "c9"}}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := NewMachine(start(Committed))
			for _, l := range tt.looks {
				m = m.Observe(round(etcdAt("b1", l.id, l.list...)), l.at)
			}
			if got := m.View().Peers[0].StableList; got != tt.want {
				t.Errorf("got %t", got)
			}
		})
	}
	slow := round(etcdAt("b1", at(0, none).id, none...))
	slow.Took = RoundTime // its answers may be that old
	if m := NewMachine(start(Committed)).Observe(round(etcdAt("b1", at(0, none).id, none...)),
		0); m.Observe(slow, RoundTime+stableListTime/2).View().Peers[0].StableList {
		t.Error("the duration of a round counts as time between two rounds")
	}
	// A member that the roster leaves out is not awaited, but must be listed.
	s := start(Committed)
	s.Roster = allThree()[:2]
	left := formatID(s.Roster.ClusterID("d"))
	if !NewMachine(s).Observe(round(etcdAt("b1", left, some...)), 0).View().Peers[0].StableList {
		t.Error("one that was left out is waited for")
	}
	if NewMachine(s).Observe(round(etcdAt("b1", left, some[:2]...)), 0).View().Peers[0].StableList {
		t.Error("a list of a part is whole")
	}
}

// TestStepNeedsANewRound: no step is based on what was seen before the last one.
func TestStepNeedsANewRound(t *testing.T) {
	m := NewMachine(start(Waiting))
	fresh := func(when string, want bool) {
		t.Helper()
		if got := m.View().Fresh; got != want {
			t.Errorf("%s: fresh %t", when, got)
		}
	}
	fresh("at first", false)
	all := round(agentAt("b1", "1", Committed), agentAt("c2", "1", Committed))
	m = m.Observe(all, 0)
	fresh("after a round", true)
	m = m.Prepare(diskA)
	fresh("after a disk ID", false)
	m = m.Observe(all, 0).Commit(allThree())
	fresh("after a commit", false)
	m = m.Observe(all, 0).Release()
	fresh("after a release", false)
	m = m.Observe(all, 0)
	fresh("after a round", true)
	m = NewMachine(start(Waiting)).Observe(all, 0).Replan(trio())
	fresh("after a plan", false)
	if v := m.View(); v.Peers[0].Status != Unreachable || v.Peers[0].CommittedToMyRoster {
		t.Errorf("a new plan remembers %v", v.Peers[0].Status)
	}
}

// TestAnswer: the answer in each state.
func TestAnswer(t *testing.T) {
	b, c := agentAt("b1", "nb", Prepared), agentAt("c2", "nc", Prepared)
	for _, state := range []State{Waiting, Prepared, Committed, Released} {
		s := start(state)
		s.Without = []string{"x"}
		a := NewMachine(s).Observe(round(b, c), 0).Answer()
		assert.Equal(t, 2, a.Format, state)
		assert.Equal(t, state, a.State)
		assert.Equal(t, "a1", a.MemberID, state)
		assert.Equal(t, "me", a.Nonce, state)
		assert.Equal(t, "d", a.Digest, state)
		assert.Len(t, a.Members, 3, state)
		assert.Len(t, a.Without, 1, state)
		if (a.Disk != "") != (state != Waiting) || (a.Proposal != nil) != (state == Prepared) ||
			(a.Roster != nil) != (state == Committed || state == Released) || (a.ClusterID != "") != (a.Roster != nil) {
			t.Errorf("%s: got %+v; want a disk unless waiting, a proposal only if prepared, and a roster and cluster ID from the commit on",
				state, a)
		}
		if a.Roster != nil && a.ClusterID != mine() {
			t.Errorf("%s: cluster %s", state, a.ClusterID)
		}
		if err := a.check(); err != nil {
			t.Errorf("%s is an answer that is not believed: %v", state, err)
		}
	}
}

// TestAnswerWithOddSnapshotName checks that a snapshot's name cannot make peers reject the whole answer.
func TestAnswerWithOddSnapshotName(t *testing.T) {
	for name, restore := range map[string]Restore{
		"the snapshot":       {Snapshot: "new\nline.db"},
		"this node's choice": {OwnChoice: strings.Repeat("x", maxText+1)},
	} {
		s := start(Waiting)
		s.Restore = restore
		a := NewMachine(s).Answer()
		assert.NoError(t, a.check(), name)
	}
}

// TestStepsEqualARestart checks that a run which has made the steps answers like one that found their result on disk.
func TestStepsEqualARestart(t *testing.T) {
	prepared := NewMachine(start(Waiting)).Prepare(diskA)
	assert.Equal(t, NewMachine(start(Prepared)).Answer(), prepared.Answer())
	committed := prepared.Commit(allThree())
	assert.Equal(t, NewMachine(start(Committed)).Answer(), committed.Answer())
	assert.Equal(t, NewMachine(start(Released)).Answer(), committed.Release().Answer())
}

// TestReplan checks that nothing from the old plan counts for the new one.
func TestReplan(t *testing.T) {
	r := round(agentAt("b1", "nb", Prepared), agentAt("c2", "nc", Prepared))
	r.Self = agentAt("a1", "other", Prepared)
	s := start(Prepared)
	s.Plan.Digest = "e"
	m := NewMachine(start(Prepared)).Observe(r, 0).Replan(s.Plan)
	assert.Equal(t, NewMachine(s).View(), m.View())
	assert.Equal(t, "e", m.Answer().Digest)

	// These are the disks of the old proposal, which was never made for this plan.
	etcd := etcdAt("b1", formatID(allThree().ClusterID("e")))
	assert.False(t, m.Observe(round(etcd), 0).View().Peers[0].OnPendingSeed)
}

// TestMustProbeSelf checks when a round may skip the member's own URL without missing a copy of this disk.
func TestMustProbeSelf(t *testing.T) {
	me := agentAt("a1", "me", Committed)
	agent := agentAt("b1", "nb", Committed)
	for _, tt := range []struct {
		name       string
		state      State
		self, peer ProbeResult
		want       bool
	}{
		{"this run has answered", Committed, me, agent, false},
		{"the answer was not awaited", Committed, ProbeResult{Cause: CauseNotAwaited}, agent, false},
		{"another run has answered", Committed, agentAt("a1", "other", Committed), agent, true},
		{"after the release", Released, me, agent, true},
		{"an etcd runs", Committed, me, etcdAt("b1", mine()), true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := NewMachine(start(tt.state)).Observe(Round{Self: tt.self, Peers: []ProbeResult{tt.peer}}, 0)
			assert.Equal(t, tt.want, m.MustProbeSelf())
		})
	}
}

// TestRoundExtension checks that a slow peer's extra time is reported, so that its round does not count as stale.
func TestRoundExtension(t *testing.T) {
	slow := agentAt("b1", "nb", Waiting)
	slow.extension = time.Second
	v := NewMachine(start(Waiting)).Observe(round(slow, unreachable("c2")), 0).View()
	assert.Equal(t, time.Second, v.RoundExtension)
}

// TestLeftOut: --without names it.
func TestLeftOut(t *testing.T) {
	s := start(Waiting)
	s.Without = []string{"c"}
	v := NewMachine(s).View()
	if v.Peers[0].LeftOut || !v.Peers[1].LeftOut {
		t.Errorf("got %+v, want only the second peer left out", v.Peers)
	}
}

// TestFormat1Seed: a seed without a roster has its cluster's ID, and no peer is committed to it.
func TestFormat1Seed(t *testing.T) {
	s := Start{Nonce: "me", Plan: trio(), State: Committed, ClusterID: "c1"}
	m := NewMachine(s).Observe(round(etcdAt("b1", "c1", Member{ID: "a1"}), agentAt("c2", "n", Committed)), 0)
	if v := m.View(); v.Peers[0].Status != ListsMeAsUnstarted || v.Peers[1].CommittedToMyRoster || v.ClusterID != "c1" {
		t.Errorf("got %+v; want cluster c1, the first peer Unstarted, and the second not committed", v)
	}
	assert.False(t, m.Observe(round(etcdAt("b1", "c1", s.Plan.Members...)), 0).View().Peers[0].StableList,
		"a list without started members may be from a log replay")
}

// TestMachineIsAValue: no method changes its receiver.
func TestMachineIsAValue(t *testing.T) {
	m := NewMachine(start(Prepared)).Observe(round(agentAt("b1", "1", Committed), agentAt("c2", "1", Prepared)), 0)
	before := m.String()
	_ = m.Observe(round(agentAt("b1", "2", Committed), unreachable("c2")), time.Hour)
	_ = m.Commit(allThree())
	_ = m.Commit(allThree()).Release()
	_ = m.Replan(trio())
	if after := m.String(); after != before {
		t.Errorf("it was\n%s\nand is\n%s", before, after)
	}
	if m.Observe(round(agentAt("b1", "2", Committed)), 0).String() == before {
		t.Error("the text does not show what is known")
	}
}

func TestStatusNames(t *testing.T) {
	assert.Equal(t, "another run of this member", Duplicate.String())
	assert.Equal(t, "running, does not list this member", DoesNotListMe.String())
	assert.True(t, IsReleased.SamePlan())
	assert.False(t, OtherCluster.SamePlan())
	assert.True(t, DoesNotListMe.IsEtcd())
	assert.False(t, ThisRun.IsEtcd())
}

// TestPlan: my member, and the others.
func TestPlan(t *testing.T) {
	p := trio()
	p.SelfID = "b1"
	if got := p.Me(); got.Name != "b" || len(got.PeerURLs) != 1 {
		t.Errorf("I am %+v", got)
	}
	if others := p.Others(); len(others) != 2 || others[0].Name != "a" || others[1].Name != "c" || len(p.Members) != 3 {
		t.Errorf("the others are %+v", others)
	}
	p.SelfID = "ff"
	if got := p.Me(); got.ID != "ff" || got.Name != "" || len(p.Others()) != 3 {
		t.Errorf("an outsider is %+v", got)
	}
}

// TestMachineString: the simulation treats machines with equal text as equal, so whatever
// changes a view or an answer must change the text.
func TestMachineString(t *testing.T) {
	b, all := agentAt("b1", "nb", Prepared), proposed("me", "nb", "nc")
	elsewhere := agentAt("b1", "nb", Prepared)
	elsewhere.Answer.Disk = diskX
	results := []ProbeResult{
		unreachable("b1"),
		{PeerID: "b1", Kind: InvalidAnswer},
		agentAt("b1", "nb", Waiting), agentAt("b1", "n2", Waiting),
		b, elsewhere, agentAt("b1", "n2", Prepared), proposing(b, all), proposing(b, proposed("other", "nb", "nc")), proposing(b, all[:2]),
		withDigest(b, "x"), withMember(b, "c2"),
		agentAt("b1", "nb", Committed), committedTo(agentAt("b1", "nb", Committed), abc(diskA, diskB, diskX)),
		committedTo(agentAt("b1", "nb", Committed), abc(diskA, diskX, diskC)),
		agentAt("b1", "nb", Released), committedTo(agentAt("b1", "nb", Released), abc(diskA, diskB, diskX)),
		etcdAt("b1", mine()), etcdAt("b1", mine(), Member{ID: "a1"}), etcdAt("b1", mine(), Member{ID: "a1", Started: true}),
		etcdAt("b1", mine(), Member{ID: "b1", Started: true}),
		etcdAt("b1", mine(), Member{ID: "a1"}, Member{ID: "b1", Started: true}, Member{ID: "c2", Started: true}),
		etcdAt("b1", "c9"), etcdAt("b1", "c8", Member{ID: "a1"}),
	}
	c := proposing(agentAt("c2", "nc", Prepared), all)
	var machines []Machine
	for _, state := range []State{Waiting, Prepared, Committed, Released} {
		machines = append(machines, NewMachine(start(state)), NewMachine(start(state)).Observe(round(unreachable("b1"), unreachable("c2")), 0))
		for _, s := range results {
			once := NewMachine(start(state)).Observe(round(s, c), time.Second)
			machines = append(machines, once, once.Observe(round(s, c), time.Hour), once.Observe(round(s, unreachable("c2")), time.Hour),
				once.Observe(round(unreachable("b1"), c), time.Second))
		}
	}
	texts := make(map[string]string)
	for _, m := range machines {
		v, a := m.View(), m.Answer()
		text := fmt.Append(nil, v.State, v.Disk, v.Roster, v.ClusterID, v.Fresh, v.SelfStatus, a.Proposal)
		for _, p := range v.Peers {
			reply := p.LastProbe.Answer
			text = fmt.Append(text, p.Member.ID, p.Status, p.LeftOut, p.Agreed, p.OnPendingSeed, p.CommittedToMyRoster,
				p.StableList, reply.Nonce, reply.Disk,
				reply.Proposal, reply.Roster)
		}
		known := string(text)
		if other, ok := texts[m.String()]; ok && other != known {
			t.Errorf("two machines are called %q:\n%s\n%s", m, other, known)
		}
		texts[m.String()] = known
	}
}
