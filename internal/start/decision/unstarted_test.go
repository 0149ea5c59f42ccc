package decision

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/start/barrier"
)

// listOf parses members such as "a? b c+". A member with ? has never started, and one with + is a learner.
func listOf(text string) (members []barrier.Member) {
	for word := range strings.FieldsSeq(text) {
		members = append(members, barrier.Member{
			ID: word[:1], PeerURLs: hostURLs(word[:1]), Started: !strings.Contains(word, "?"), Learner: strings.Contains(word, "+"),
		})
	}
	return members
}

// TestAddedByHand decides for the empty node a. Members without an answer are down.
func TestAddedByHand(t *testing.T) {
	type peers = []barrier.PeerView
	withLog := func(log barrier.LogState, leads bool) func(host, list string) barrier.PeerView {
		return func(host, list string) barrier.PeerView {
			return barrier.PeerView{
				Member: barrier.Member{PeerURLs: hostURLs(host)}, Status: barrier.OtherCluster,
				LastProbe: barrier.ProbeResult{Kind: barrier.Etcd, URL: hostURLs(host)[0], Members: listOf(list), Log: log, Leader: leads},
			}
		}
	}
	leader := withLog(barrier.LogApplied, true)
	applied := withLog(barrier.LogApplied, false)
	replaying := withLog(barrier.LogApplying, false)
	unknown := withLog(barrier.LogUnknown, false)
	stock := func(list ...barrier.PeerView) peers {
		for i := range list {
			list[i].LastProbe.ClusterID = stockClusterID(list[i].LastProbe.Members)
		}
		return list
	}
	alsoAt := func(host string, p barrier.PeerView) barrier.PeerView {
		p.Member.PeerURLs = append(hostURLs(host), p.Member.PeerURLs...)
		return p
	}
	addedAgain := func(p barrier.PeerView) barrier.PeerView {
		p.LastProbe.Members[0].ID = "a2"
		return p
	}
	onPendingSeed := func(p barrier.PeerView) barrier.PeerView {
		p.OnPendingSeed = true
		return p
	}
	down := func(host string) barrier.PeerView {
		return barrier.PeerView{Member: barrier.Member{PeerURLs: hostURLs(host)}}
	}
	const joins, waits = RuleAddedByHand, RuleAddedByHandWait
	const three, four, twoAdded, founders = "a? b c", "a? b c d", "a? b c d e?", "a? b? c? d? e?"
	for _, tt := range []struct {
		name                 string
		peers                peers
		atOnce, afterASecond Rule
	}{
		{"a second voter", peers{applied("b", "a? b")}, waits, joins},
		{"a learner beside one voter", peers{leader("b", "a?+ b")}, joins, joins},
		{"a replay that looks the same", peers{replaying("b", "a?+ b")}, waits, waits},
		{"an unknown answer", peers{unknown("b", "a? b")}, waits, waits},
		{"a third voter", peers{leader("b", three), applied("c", three)}, joins, joins},
		{"a third voter, no leader", peers{applied("b", three), applied("c", three)}, waits, joins},
		{"a third voter, one is down", peers{applied("b", three)}, waits, waits},
		{"a third voter, only the leader answers", peers{leader("b", three)}, waits, waits},
		{"a third voter, one replays", peers{applied("b", three), replaying("c", three)}, waits, waits},
		{"a third voter, one does not list it", peers{leader("b", three), applied("c", "b c")}, waits, waits},
		{"a learner beside two voters, one is down", peers{applied("b", "a?+ b c")}, waits, joins},
		{"a fourth voter, one is down", peers{applied("b", four), applied("c", four)}, waits, joins},
		{"a fourth voter, one has seen it start", peers{leader("b", four), applied("c", four), applied("d", "a b c d")}, waits, waits},
		{"two voters added", peers{leader("b", twoAdded), applied("c", twoAdded), applied("d", twoAdded)}, joins, joins},
		{"two voters added, one is down", peers{applied("b", twoAdded), applied("c", twoAdded)}, waits, waits},
		{"two learners added", peers{leader("b", "a?+ b c?+")}, joins, joins},
		{"a learner does not count", peers{applied("b", "a? b c d+"), applied("d", "a? b c d+")}, waits, waits},
		{"a voter under a second name counts once", peers{applied("b", three), applied("alias", three)}, waits, waits},
		{"an entry with the URLs of two voters counts once", peers{alsoAt("c", applied("b", three))}, waits, waits},
		{"an entry that answers at an unlisted URL", peers{alsoAt("b", applied("alias", "a? b"))}, waits, joins},
		{"a stock bootstrap", stock(applied("b", founders)), waits, joins},
		{"a stock bootstrap, one replays", stock(applied("b", founders), replaying("c", founders)), waits, waits},
		{"a stock bootstrap, one has seen a start", stock(applied("b", founders), applied("c", "a? b? c d e")), waits, waits},
		{"a late founder, one is down", stock(applied("b", three)), waits, waits},
		{"a bootstrap by etcdinit", peers{applied("b", founders)}, waits, waits},
		{"two etcds list it under different IDs", peers{leader("b", three), addedAgain(applied("c", three))}, waits, waits},
		{"a shorter list does not lower the quorum", peers{leader("b", "a? b"), applied("c", twoAdded)}, waits, waits},
		{"the same in the other order", peers{applied("c", twoAdded), leader("b", "a? b")}, waits, waits},
		{"an etcd on a pending seed does not confirm", peers{leader("b", three), onPendingSeed(applied("c", three))}, waits, waits},
		{"an etcd on a pending seed does not contradict", peers{leader("b", "a? b"), onPendingSeed(applied("c", "a b c"))}, joins, joins},
		{"only an etcd on a pending seed lists it", peers{onPendingSeed(leader("b", "a? b"))}, RuleWaitForPeers, RuleWaitForPeers},
		{"an unreachable entry with the voter's URL comes first", peers{down("b"), leader("b", "a? b")}, joins, joins},
		{"an unreachable entry with the voter's URL comes last", peers{leader("b", "a? b"), down("b")}, joins, joins},
	} {
		t.Run(tt.name, func(t *testing.T) {
			in := Input{
				Disk: DiskEmpty, MemberCount: 3, PeersAsked: true, Policy: Policy{FromInitialCluster: true},
				View: barrier.View{Plan: abc(), Peers: tt.peers},
			}
			assert.Equal(t, tt.atOnce, Decide(in).Rule)
			in.UnstartedForASecond = true
			assert.Equal(t, tt.afterASecond, Decide(in).Rule)
		})
	}
}

// TestMissingVoters checks which voters a refusal names, and that it can say what answered at their URLs.
func TestMissingVoters(t *testing.T) {
	b := runningEtcd("a? b c d e+")
	c := barrier.PeerView{Member: barrier.Member{PeerURLs: hostURLs("c")}}
	got := ConfirmNeverStarted(&barrier.View{Plan: abc(), Peers: []barrier.PeerView{b, c}})
	members := b.LastProbe.Members
	assert.Equal(t, []MissingVoter{{Member: members[2], Peer: &c}, {Member: members[3]}}, got.Missing)
}

// runningEtcd returns the peer b as a leader that has applied its log, and lists these members.
func runningEtcd(list string) barrier.PeerView {
	return barrier.PeerView{
		Member: barrier.Member{PeerURLs: hostURLs("b")}, Status: barrier.OtherCluster,
		LastProbe: barrier.ProbeResult{Kind: barrier.Etcd, Members: listOf(list), Log: barrier.LogApplied, Leader: true},
	}
}

// TestStockBootstrapIgnoresRestore decides for an empty node a that must restore a snapshot.
func TestStockBootstrapIgnoresRestore(t *testing.T) {
	// A real etcd has given itself this cluster ID for the member IDs below; see TestIDs in package seed.
	const stockID = "64d937c925e41b58"
	for _, tt := range []struct {
		name, cluster, listedName string
		want                      Rule
	}{
		{"a founder of a stock cluster", stockID, "a", RuleStockBootstrap},
		{"a founder of another cluster", "c9", "a", RuleAddedByHand},
		{"a member that was added later", stockID, "", RuleAddedByHand},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b := runningEtcd("a? b? c?")
			b.LastProbe.ClusterID = tt.cluster
			for i, id := range []string{"80af5d65a6e2f603", "4036b1db24775ea0", "2737ecedbf2a9065"} {
				b.LastProbe.Members[i].ID = id
			}
			b.LastProbe.Members[0].Name = tt.listedName
			c := b
			c.Member.PeerURLs = hostURLs("c")
			in := Input{
				Disk: DiskEmpty, MemberCount: 3, PeersAsked: true, Policy: Policy{FromInitialCluster: true, CustomBootstrap: true},
				View: barrier.View{Plan: abc(), Peers: []barrier.PeerView{b, c}},
			}
			assert.Equal(t, tt.want, Decide(in).Rule)
		})
	}
}

// TestListedInRunningCluster decides for the empty node a, which has a discovery source and no --if-running.
func TestListedInRunningCluster(t *testing.T) {
	named := func(p barrier.PeerView) barrier.PeerView {
		p.LastProbe.Members[0].Name = "a"
		return p
	}
	pending := runningEtcd("a?+ b")
	pending.OnPendingSeed = true
	type peers = []barrier.PeerView
	for _, tt := range []struct {
		name  string
		peers peers
		want  Rule
	}{
		{"added as a learner", peers{runningEtcd("a?+ b")}, RulePollCluster},
		{"added as a learner while a voter has not started", peers{runningEtcd("a?+ b c?")}, RulePollCluster},
		{"another node was added as a learner", peers{runningEtcd("b c?+")}, RuleClusterRuns},
		{"a learner that has started", peers{runningEtcd("a+ b")}, RuleClusterRuns},
		{"a learner that has a name", peers{named(runningEtcd("a?+ b"))}, RuleClusterRuns},
		{"a learner only in the list of a pending seed", peers{pending, runningEtcd("b")}, RuleClusterRuns},
		{"added as the second voter", peers{runningEtcd("a? b")}, RuleQuorumNeedsAddedVoter},
		{"added as the second voter beside a learner", peers{runningEtcd("a? b c+")}, RuleQuorumNeedsAddedVoter},
		{"added as the third voter", peers{runningEtcd("a? b c")}, RuleClusterRuns},
		{"added as a voter, and no voter has started", peers{runningEtcd("a? b?")}, RuleClusterRuns},
		{"a founder that has not started", peers{named(runningEtcd("a? b"))}, RuleClusterRuns},
	} {
		t.Run(tt.name, func(t *testing.T) {
			in := Input{Disk: DiskEmpty, MemberCount: 3, PeersAsked: true, View: barrier.View{Plan: abc(), Peers: tt.peers}}
			assert.Equal(t, tt.want, Decide(in).Rule)
		})
	}
}

// TestLearnerWaitsForQuorum checks that a learner is not refused as the voter that a quorum lacks.
func TestLearnerWaitsForQuorum(t *testing.T) {
	in := Input{
		Disk: DiskEmpty, MemberCount: 3, PeersAsked: true, Running: Running{Polled: true, Retryable: true},
		View: barrier.View{Plan: abc(), Peers: []barrier.PeerView{runningEtcd("a?+ b c?")}},
	}
	assert.Equal(t, RuleRetryable, Decide(in).Rule)
}
