package agent

import (
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/internal/start/barrier"
)

// TestAskRecords: a peer in an unexpected state is a reason to look up the records.
func TestAskRecords(t *testing.T) {
	for _, tt := range []struct {
		name string
		peer barrier.PeerView
		self barrier.PeerStatus
		want time.Duration // between two lookups of the records
	}{
		{"nothing is wrong", barrier.PeerView{Status: barrier.IsPrepared, Agreed: true}, barrier.ThisRun, 0},
		{"all wait", barrier.PeerView{Status: barrier.IsWaiting}, barrier.ThisRun, recheckInterval},
		{"unreachable", barrier.PeerView{Status: barrier.Unreachable}, barrier.ThisRun, recheckUnreachable},
		{"unreachable, a request a while ago", barrier.PeerView{Status: barrier.Unreachable, Contacted: true}, barrier.ThisRun, recheckInterval},
		{"connects only one way", barrier.PeerView{Status: barrier.Unreachable, OneWay: true}, barrier.ThisRun, 250 * time.Millisecond},
		{"unreachable, and committed", barrier.PeerView{Status: barrier.Unreachable, CommittedToMyRoster: true}, barrier.ThisRun, 0},
		{"unreachable, and left out", barrier.PeerView{Status: barrier.Unreachable, LeftOut: true}, barrier.ThisRun, 0},
		{"another plan", barrier.PeerView{Status: barrier.OtherPlan}, barrier.ThisRun, recheckInterval},
		{"an etcd", barrier.PeerView{Status: barrier.ListInconclusive}, barrier.ThisRun, recheckInterval},
		{"its own URL leads elsewhere", barrier.PeerView{Status: barrier.IsPrepared, Agreed: true}, barrier.Unreachable, recheckInterval},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := newTestAgent(t, "a", "a", "b")
			a.port.firstOpenedAt = time.Now().Add(-time.Minute)
			a.view = barrier.View{SelfStatus: tt.self, Peers: []barrier.PeerView{tt.peer}}
			if got := a.lookupInterval(); got != tt.want {
				t.Errorf("every %v, want %v", got, tt.want)
			}
		})
	}
}

// TestProgressOf checks that only a peer with the same plan counts, and more with each of its steps.
func TestProgressOf(t *testing.T) {
	for now, want := range map[barrier.PeerStatus]int{
		barrier.Unreachable: 0, barrier.OtherPlan: 0, barrier.IsWaiting: 1, barrier.IsPrepared: 2, barrier.IsCommitted: 3,
	} {
		if got := bootstrapProgress(&barrier.View{Peers: []barrier.PeerView{{Status: now}}}); got != want {
			t.Errorf("%s: %d, want %d", now, got, want)
		}
	}
}
