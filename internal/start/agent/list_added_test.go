package agent

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// newThirdVoter is a node that was added to the hosts 2 and 3. Its initial-cluster lacks the latter.
func newThirdVoter(t *testing.T) (b bare, members []listed) {
	t.Helper()
	b = newBare(t, 1, 2)
	return b, append(b.started(2, 3), listed{id: "91", urls: []string{b.url(1)}})
}

func TestThirdVoterWaitsForBothOthers(t *testing.T) {
	t.Parallel()
	b, members := newThirdVoter(t)
	b.runs(t, "a", members, 2)
	r := b.start(t)
	r.sees("too few voters confirm", "m3: unreachable")
	b.runs(t, "a", members, 3)
	assert.Equal(t, "91", r.ok().MemberID)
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
	b.runs(t, "a", members, 2)
	assert.Equal(t, WouldWait, dryRun())
	b.runs(t, "a", members, 3)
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
