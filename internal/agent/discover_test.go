package agent

import (
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/internal/barrier"
)

// TestAskRecords: a peer in an unexpected state is a reason to look up the records.
func TestAskRecords(t *testing.T) {
	for _, tt := range []struct {
		name string
		peer barrier.PeerView
		self barrier.Standing
		want time.Duration // between two lookups of the records
	}{
		{"nothing is wrong", barrier.PeerView{Now: barrier.IsPrepared, Agreed: true}, barrier.Mine, 0},
		{"all wait", barrier.PeerView{Now: barrier.IsWaiting}, barrier.Mine, recheckRecords},
		{"silent", barrier.PeerView{Now: barrier.Silent}, barrier.Mine, recheckSilent},
		{"silent, called a while ago", barrier.PeerView{Now: barrier.Silent, Heard: true}, barrier.Mine, recheckRecords},
		{"silent, but it has called", barrier.PeerView{Now: barrier.Silent, Called: true}, barrier.Mine, 250 * time.Millisecond},
		{"silent, and bound", barrier.PeerView{Now: barrier.Silent, Bound: true}, barrier.Mine, 0},
		{"silent, and left out", barrier.PeerView{Now: barrier.Silent, LeftOut: true}, barrier.Mine, 0},
		{"another plan", barrier.PeerView{Now: barrier.Differs}, barrier.Mine, recheckRecords},
		{"an etcd", barrier.PeerView{Now: barrier.Vague}, barrier.Mine, recheckRecords},
		{"its own URL leads elsewhere", barrier.PeerView{Now: barrier.IsPrepared, Agreed: true}, barrier.Silent, recheckRecords},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := wordsAgent(t, "a", "a", "b")
			a.barrierOpened = time.Now().Add(-time.Minute)
			a.view = barrier.View{Self: tt.self, Peers: []barrier.PeerView{tt.peer}}
			if got := a.lookupInterval(); got != tt.want {
				t.Errorf("every %v, want %v", got, tt.want)
			}
		})
	}
}

// TestProgressOf checks that only a peer with the same plan counts, and more with each of its steps.
func TestProgressOf(t *testing.T) {
	for now, want := range map[barrier.Standing]int{
		barrier.Silent: 0, barrier.Differs: 0, barrier.IsWaiting: 1, barrier.IsPrepared: 2, barrier.IsCommitted: 3,
	} {
		if got := progressOf(&barrier.View{Peers: []barrier.PeerView{{Now: now}}}); got != want {
			t.Errorf("%s: %d, want %d", now, got, want)
		}
	}
}
