//go:build e2e

package e2e

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// The survivor was down while the others took writes and saved a snapshot. They then lose their disks. The snapshot
// lies on one of their hosts, which learns the survivor's revision from the peer protocol.
func TestRecoveryBehindSnapshot(t *testing.T) {
	t.Parallel()
	c := newCluster(t, shape{size: 3, family: "4"})
	c.CoreDNS(c.dns, c.zone)
	c.init()
	procs := c.start(lab.Newest)
	survivor, saver := c.hosts[0], c.hosts[1]
	survivor.Put("key", "old")
	saver.MustRun("mkdir", "older", "snapshots")
	c.save(saver, "older")
	procs[0].Stop()
	c.hasLeader(saver)
	for i := range 50 {
		saver.Put("key", strconv.Itoa(i))
	}
	saved := c.save(saver, "snapshots")
	kill(procs...)
	old := clusterOf(t, survivor)
	c.Each(c.hosts[1:], func(h *lab.Host) { h.Wipe("data", "run.yaml") })

	const behind = "a snapshot has writes that the surviving disks lack"
	c.Setenv("SNAPSHOT_LOCATION", "snapshots")
	c.Each(c.hosts, func(h *lab.Host) {
		result := h.Run(etcdinit, c.rebirthArgs(lab.Newest, "--dry-run")...)
		if h == saver {
			wantEnd(t, result, 42, behind, saved.Name)
		} else {
			wantEnd(t, result, 0, "cannot compare the data with the snapshots")
		}
	})

	args := c.rebirthArgs(lab.Newest, "--old-cluster", old)
	others := []*lab.Proc{survivor.Start(etcdinit, args...), c.hosts[2].Start(etcdinit, args...)}
	wantEnd(t, saver.Run(etcdinit, args...), 42, behind, saved.Name)
	kill(others...)
	assert.Equal(t, old, clusterOf(t, survivor))

	// Neither a snapshot that the survivor has caught up with, nor a missing location stops the recovery.
	c.Setenv("SNAPSHOT_LOCATION", "older")
	c.runRecovery(lab.Newest, old)
	c.init()
	c.start(lab.Newest)
	assert.Equal(t, "old", saver.Get("key"))
}
