//go:build e2e

package e2e

import (
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

const behindSnapshot = "a snapshot has writes that the surviving disks lack"

// newClusterBehindSnapshot returns a lost cluster, its ID and its latest snapshot. The first host was down while the
// others took writes, and only its disk is left. SNAPSHOT_LOCATION exists only on the second host.
func newClusterBehindSnapshot(t *testing.T) (c *cluster, old string, saved savedSnapshot) {
	t.Helper()
	c = newCluster(t, shape{size: 3, family: "4"})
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
	saved = c.save(saver, "snapshots")
	kill(procs...)
	old = clusterOf(t, survivor)
	c.Each(c.hosts[1:], func(h *lab.Host) { h.Wipe("data", "run.yaml") })
	c.Setenv("SNAPSHOT_LOCATION", "snapshots")
	return c, old, saved
}

// The host with the snapshot learns the survivor's revision from the peer protocol.
func TestRecoveryBehindSnapshot(t *testing.T) {
	t.Parallel()
	c, old, saved := newClusterBehindSnapshot(t)
	survivor, saver := c.hosts[0], c.hosts[1]
	c.Each(c.hosts, func(h *lab.Host) {
		result := h.Run(etcdinit, c.rebirthArgs(lab.Newest, "--dry-run")...)
		if h == saver {
			wantEnd(t, result, 42, behindSnapshot, saved.Name)
		} else {
			wantEnd(t, result, 0, "cannot compare the data with the snapshots")
		}
	})

	args := c.rebirthArgs(lab.Newest, "--old-cluster", old)
	others := []*lab.Proc{survivor.Start(etcdinit, args...), c.hosts[2].Start(etcdinit, args...)}
	wantEnd(t, saver.Run(etcdinit, args...), 42, behindSnapshot, saved.Name)
	kill(others...)
	assert.Equal(t, old, clusterOf(t, survivor))

	// Neither a snapshot that the survivor has caught up with, nor a missing location stops the recovery.
	c.Setenv("SNAPSHOT_LOCATION", "older")
	c.runRecovery(lab.Newest, old)
	c.init()
	c.start(lab.Newest)
	assert.Equal(t, "old", saver.Get("key"))
}

// These are the commands of the chart's recovery.enabled and of components/recovery.
func TestRecoveryIfNeededBehindSnapshot(t *testing.T) {
	t.Parallel()
	c, old, saved := newClusterBehindSnapshot(t)
	survivor, saver := c.hosts[0], c.hosts[1]
	const wayOn, offer = "move it out of the backup location", "To recover, set these"

	// A dry run lets the member start, but offers no recovery.
	c.Each(c.hosts, func(h *lab.Host) {
		result := h.Run(etcdinit, c.rebirthArgs(lab.Newest, "--if-needed")...)
		if h == saver {
			wantEnd(t, result, 0, "no recovery: "+behindSnapshot, saved.Name, wayOn)
			assert.NotContains(t, result.Stdout, offer)
		} else {
			wantEnd(t, result, 0, "cannot compare the data with the snapshots", offer)
		}
	})

	args := c.rebirthArgs(lab.Newest, "--if-needed", "--old-cluster", old)
	others := []*lab.Proc{survivor.Start(etcdinit, args...), c.hosts[2].Start(etcdinit, args...)}
	wantEnd(t, saver.Run(etcdinit, args...), 42, behindSnapshot, saved.Name, "The other members wait", wayOn)
	kill(others...)
	assert.Equal(t, old, clusterOf(t, survivor))

	saver.MustRun("mv", filepath.Join("snapshots", saved.Name), ".")
	c.Each(c.hosts, func(h *lab.Host) { wantEnd(t, h.Run(etcdinit, args...), 0, "of the new cluster") })
	c.init()
	c.start(lab.Newest)
	assert.Equal(t, "old", saver.Get("key"))
}
