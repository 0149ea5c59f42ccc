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
