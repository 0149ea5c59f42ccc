//go:build e2e

package e2e

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// TestLaggingLearnerIsPromoted delays the leader's entries by 200 ms while clients write. The followers answer
// without a delay, so the learner is always behind their newest status.
func TestLaggingLearnerIsPromoted(t *testing.T) {
	t.Parallel()
	c := newCluster(t, shape{size: 4, family: "4"})
	all := c.hosts
	learner := all[3]
	c.resize(all[:3])
	c.CoreDNS(c.dns, c.zone)
	c.init()
	c.start("3.6")
	// The promotion asks the voters in the order of the list. A delayed answer after a follower's would let the learner catch up.
	first := list(t, all[0])[0].Name
	leader := all[slices.IndexFunc(all, func(h *lab.Host) bool { return h.Name == first })]
	c.DelayTowards(learner, []*lab.Host{leader}, 200*time.Millisecond)
	c.Healthy(c.hosts...)
	c.moveLeader(leader)
	c.putKeys(leader, 1000) // etcd itself promotes only a learner that has nine tenths of the log.
	c.resize(all)
	c.UpdateCoreDNS(c.dns, c.zone)
	learner.MustRun(etcdinit, c.joinArgs("join")...)

	stopWriter := c.writeSteadily(0)
	c.startAndPromote(learner, "3.6")

	require.NotEmpty(t, stopWriter())
	c.votes(leader, learner.Name, "", time.Minute)
	c.SameHash(all...)
}
