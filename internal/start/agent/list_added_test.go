package agent

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// The hosts and IDs of a cluster of two, to which this node was added by hand.
const (
	addedHost    = 1
	listedHost   = 2 // the voter that this node's initial-cluster has
	unlistedHost = 3 // the voter that it lacks
	addedID      = "91"
	grownCluster = "a"
)

// newThirdVoter returns the added node, and its cluster's member list.
func newThirdVoter(t *testing.T) (b listNode, members []listed) {
	t.Helper()
	b = newListNode(t, addedHost, listedHost)
	return b, append(b.started(listedHost, unlistedHost), listed{id: addedID, urls: []string{b.url(addedHost)}})
}

func TestThirdVoterWaitsForBothOthers(t *testing.T) {
	t.Parallel()
	b, members := newThirdVoter(t)
	b.runs(t, grownCluster, members, listedHost)
	r := b.start(t)
	r.sees("too few voters confirm", "m3: unreachable")
	b.runs(t, grownCluster, members, unlistedHost)
	assert.Equal(t, addedID, r.ok().MemberID)
}

func TestDryRunOfAThirdVoter(t *testing.T) {
	t.Parallel()
	b, members := newThirdVoter(t)
	dryRun := func() Action {
		cfg := b.config(t)
		b.withOwnList(t)(&cfg)
		result, err := Init(t.Context(), cfg, true)
		require.NoError(t, err)
		return result.Action
	}
	b.runs(t, grownCluster, members, listedHost)
	assert.Equal(t, WouldWait, dryRun())
	b.runs(t, grownCluster, members, unlistedHost)
	assert.Equal(t, WouldKeep, dryRun())
}

// With a discovery source, an empty disk never starts under a listed ID, so no etcd is asked about its log.
func TestSourceRenewsNoLease(t *testing.T) {
	t.Parallel()
	n := newLab(t, 3).node(t, "m1")
	members := n.list(t, "m2", "m3")
	etcd := fakeEtcd("a", func() []listed { return members })
	n.serve(t, n.lab.ip(2), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.NotEqual(t, "/leases", r.URL.Path)
		etcd.ServeHTTP(w, r)
	}))
	n.start(t).refused(exit.Unsafe, "cluster-runs")
}
