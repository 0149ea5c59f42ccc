//go:build e2e

package e2e

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// Only one host has the snapshots. It alone must keep the others from starting an empty cluster, and a join must not
// depend on the location.
func TestNoEmptyClusterBesideSnapshots(t *testing.T) {
	t.Parallel()
	c := newCluster(t, shape{size: 3, family: "4"})
	c.CoreDNS(c.dns, c.zone)
	c.Setenv("SNAPSHOT_LOCATION", "snapshots")
	saver, last := c.hosts[0], c.hosts[2]
	c.Each(c.hosts, func(h *lab.Host) { h.MustRun("mkdir", "snapshots") })
	c.init()
	procs := c.start(lab.Newest)
	saver.Put("key", "precious")
	saved := c.save(saver, "snapshots")

	procs[2].Kill()
	last.Wipe("data", "run.yaml", "snapshots")
	c.hasLeader(saver)
	last.MustRun(etcdinit, c.joinArgs("replace", atOnce)...)
	procs[2] = c.startAndPromote(last, lab.Newest)
	last.MustRun("mkdir", "snapshots")

	kill(procs...)
	c.Each(c.hosts, func(h *lab.Host) { h.Wipe("data", "run.yaml") })
	others := []*lab.Proc{c.hosts[1].Start(etcdinit, c.initArgs()...), last.Start(etcdinit, c.initArgs()...)}
	wantEnd(t, saver.Run(etcdinit, c.initArgs()...), 42, "the backup location has snapshots", saved.Name)
	assert.False(t, slices.ContainsFunc(c.hosts, seeded))

	// An empty restore setting allows the empty cluster.
	saver.MustRun("env", slices.Concat([]string{"ETCDINIT_RESTORE_SNAPSHOT=", etcdinit}, c.initArgs())...)
	for _, other := range others {
		assert.Zero(t, other.Wait(time.Minute), other.Log())
	}
	c.start(lab.Newest)
}
