//go:build e2e

package e2e

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestLaggingLearnerIsPromoted delays the leader's entries by 200 ms while clients write. The followers answer
// without a delay, so the learner is always behind their newest status.
func TestLaggingLearnerIsPromoted(t *testing.T) {
	t.Parallel()
	c := newCluster(t, shape{size: 4, family: "4"})
	all := c.hosts
	leader, learner := all[0], all[3]
	c.DelayTowards(learner, all[:1], 200*time.Millisecond)
	c.resize(all[:3])
	c.CoreDNS(c.dns, c.zone)
	c.init()
	c.start("3.6")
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
