package join

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
)

func TestEndpointsOfBareName(t *testing.T) {
	a, _ := lostVoter(t)
	voter := barrier.Member{PeerURLs: []string{"http://etcd-0.etcd:2380"}, ClientURLs: []string{"http://etcd-0:2379"}}
	a.node = a.in
	a.node.View.Peers = []barrier.PeerView{{Member: voter, LastProbe: barrier.ProbeResult{Members: []barrier.Member{voter}}}}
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
		if got := isRecent(barrier.Caller{LastRequestAt: time.Minute, LongestGap: tt.interval}, time.Minute+tt.age); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}

// routedCluster serves the metrics of the member that an endpoint leads to. Each member has received as
// many bytes as its ID.
type routedCluster struct {
	*clustertest.Fake
	routes map[string]types.ID
}

func (c routedCluster) Peers(_ context.Context, endpoint string) (map[types.ID]etcdclient.Contact, error) {
	id, reachable := c.routes[endpoint]
	if !reachable {
		return nil, errors.New("no metrics")
	}
	page := map[types.ID]etcdclient.Contact{clustertest.LearnerID: {Received: uint64(id)}}
	page[id] = etcdclient.Contact{IsReporter: true}
	return page, nil
}

func TestMetricsCountForTheVoterThatTheyName(t *testing.T) {
	const shared, urlOfA, urlOfB = "http://192.0.2.100:2379", "http://a:2379", "http://b:2379"
	both := map[types.ID]etcdclient.Contact{1: {Received: 1}, 2: {Received: 2}}
	onlyB := map[types.ID]etcdclient.Contact{2: {Received: 2}}
	for name, tt := range map[string]struct {
		routes map[string]types.ID
		want   map[types.ID]etcdclient.Contact
	}{
		"the shared URL leads to another voter":   {map[string]types.ID{shared: 2, urlOfA: 1, urlOfB: 2}, both},
		"the shared URL leads to the lost member": {map[string]types.ID{shared: clustertest.LearnerID, urlOfA: 1, urlOfB: 2}, both},
		"the shared URL leads to another cluster": {map[string]types.ID{shared: 9, urlOfB: 2}, onlyB},
		"a voter's own URL fails":                 {map[string]types.ID{shared: 2, urlOfB: 2}, onlyB},
		"only the shared URL is reachable":        {map[string]types.ID{shared: 2}, onlyB},
	} {
		t.Run(name, func(t *testing.T) {
			a, f := lostVoter(t)
			f.Listed.Members[0].ClientURLs = []string{shared, urlOfA}
			a.in.Connect = func([]string, etcdclient.DialFunc) (etcdclient.Cluster, error) {
				return routedCluster{f, tt.routes}, nil
			}
			a.poll(t)
			assert.Equal(t, tt.want, a.askContacts(t.Context(), clustertest.LearnerID).byVoter)
		})
	}
}

// filteredCluster serves metrics without etcd_server_id.
type filteredCluster struct{ *clustertest.Fake }

func (c filteredCluster) Peers(context.Context, string) (map[types.ID]etcdclient.Contact, error) {
	return c.Contacts, nil
}

func TestUnnamedMetricsShowOnlyThatAMemberRuns(t *testing.T) {
	a, f := lostVoter(t)
	a.in.Connect = func([]string, etcdclient.DialFunc) (etcdclient.Cluster, error) { return filteredCluster{f}, nil }
	a.poll(t)
	assert.Equal(t, NoMetrics, a.trackTraffic(t.Context()).Kind)

	f.Contacts[clustertest.LearnerID] = etcdclient.Contact{Connected: true}
	assert.Equal(t, LearnerConnected, a.trackOwnLearner(t.Context()).Kind)
}
