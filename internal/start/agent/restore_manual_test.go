package agent

import (
	"testing"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

// A node whose cluster connects to it must not keep offering a restore.
func TestManualRestoreNoticesAClusterThatDiscoveryLacks(t *testing.T) {
	t.Parallel()
	n := newLab(t, 1).node(t, "m1")
	r := n.start(t, ifRunning(decision.Replace), func(c *Config) { c.ManualRestore = true })
	r.sees("a running cluster or a restore")

	b := listNode{n}
	members := b.started(1, 2)
	members[0].urls = []string{n.peerURL("m1")}
	b.runs(t, "a", members, 2)
	b.connects(t, b.url(2))

	r.refused(exit.Unsafe, "cluster-runs", "members that discovery lacks")
}
