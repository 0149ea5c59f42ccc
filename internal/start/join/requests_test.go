package join

import (
	"slices"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/internal/start/barrier"
)

func TestEndpointsOfBareName(t *testing.T) {
	a, _ := lostVoter(t)
	voter := barrier.Member{PeerURLs: []string{"http://etcd-0.etcd:2380"}, ClientURLs: []string{"http://etcd-0:2379"}}
	a.node = a.in
	a.node.View.Peers = []barrier.PeerView{{Member: voter, Last: barrier.ProbeResult{Members: []barrier.Member{voter}}}}
	want := []string{"http://etcd-0.etcd:2379", "http://etcd-0:2379"}
	if got := a.endpoints(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Each request to a host that is down takes until its timeout.
func TestUnreachableVoterIsAskedOnceInAPoll(t *testing.T) {
	const failures = 100
	a, f := lostVoter(t)
	f.Unreachable[1] = failures
	a.poll(t)
	a.poll(t)
	if asked := failures - f.Unreachable[1]; asked != 2 {
		t.Errorf("%d requests in two polls", asked)
	}
}

func TestIsRecent(t *testing.T) {
	t.Parallel()
	const s = time.Second
	for _, tt := range []struct {
		name          string
		interval, age time.Duration
		want          bool
	}{
		{"a quick caller", s / 10, 4 * s, true},
		{"a quick caller that has stopped", s / 10, 6 * s, false},
		{"held requests after lookups of five seconds", 8 * s, 9 * s, true},
		{"held requests after lookups of ten seconds", 13 * s, 14 * s, true},
		{"a member that was down once", time.Hour, 16 * s, false},
	} {
		if got := isRecent(barrier.Caller{At: time.Minute, Interval: tt.interval}, time.Minute+tt.age); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}
