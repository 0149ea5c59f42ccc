package health

import (
	"testing"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// The kubeadm runbook uses this pattern to check for quorum before it moves data aside.
func TestManualGrepsForQuorum(t *testing.T) {
	report := Report{ClusterID: "c1", Voters: 3, Healthy: 2, answered: 2}
	pagetest.WantGrepMatch(t, "^cluster .*, ([2-9] of|$MIN_VOTERS of $MIN_VOTERS )", report.Summary())
}
