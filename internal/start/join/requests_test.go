package join

import (
	"slices"
	"testing"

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
