//go:build e2e

package e2e

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/release"
)

// mixedCluster is a cluster in the middle of an upgrade: each host has its own etcdinit binary.
type mixedCluster struct {
	*badWriteCluster
	binaries map[*lab.Host]string
}

// TestMixedReleases takes members of the latest release and of this tree through the life of a cluster. The last host is
// the only one with its binary, so each release is tested as the minority and as the majority.
func TestMixedReleases(t *testing.T) {
	forEveryChange(t)
	t.Parallel()
	if err := lab.Check(); err != nil {
		lab.Skip(t, "%v", err) // Without a lab, the release need not be built.
	}
	released := release.Built(t, "etcdinit")
	for name, binaries := range map[string][]string{
		"one upgraded": {released, released, etcdinit},
		"two upgraded": {etcdinit, etcdinit, released},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := bootMixedCluster(t, binaries)
			c.restartInTurn()
			c.replaceLastMember()
			c.restoreToEmptyDisks()
			c.restoreInPlace()
			c.recoverQuorum()
			c.exchangeBinaries()
		})
	}
}

func bootMixedCluster(t *testing.T, binaries []string) *mixedCluster {
	t.Helper()
	c := &mixedCluster{binaries: map[*lab.Host]string{}, badWriteCluster: &badWriteCluster{
		cluster: newCluster(t, shape{size: len(binaries), family: "4", tls: true}),
		version: lab.Newest, flags: []string{"--size=3"}, procs: map[*lab.Host]*lab.Proc{},
	}}
	for i, h := range c.hosts {
		c.binaries[h] = binaries[i]
	}
	require.NotEqual(t, c.hosts[0].MustRun(binaries[0], "version"), c.hosts[2].MustRun(binaries[2], "version"))
	c.CoreDNS(c.dns, c.zone)
	c.restart(c.hosts)
	c.Healthy(c.hosts...)
	c.wantWorking()
	return c
}

// restart kills the hosts' processes, and starts each host's own binary.
func (c *mixedCluster) restart(hosts []*lab.Host, flags ...string) {
	c.kill(hosts)
	for _, h := range hosts {
		c.procs[h] = h.Start(c.binaries[h], c.execArgs(flags)...)
	}
}

// put writes the key, waits until all members have it, and notes the cluster's ID.
func (c *mixedCluster) put(value string) {
	c.t.Helper()
	c.hosts[0].Put("key", value)
	c.SameHash(c.hosts...)
	c.oldID = c.runningID(c.hosts[0])
}

func (c *mixedCluster) restartInTurn() {
	c.put("restarted")
	for _, h := range c.hosts {
		c.restart([]*lab.Host{h})
		c.wantValue("restarted", c.hosts)
	}
	c.restart(c.hosts)
	c.wantValue("restarted", c.hosts)
	require.Equal(c.t, c.oldID, c.runningID(c.hosts[0]))
}

func (c *mixedCluster) replaceLastMember() {
	c.put("replaced")
	lost := c.hosts[2]
	lostID := c.idOf(c.hosts[0], lost)
	c.kill(c.hosts[2:])
	lost.Wipe("data")
	c.restart(c.hosts[2:], "--if-running=replace", atOnce)
	c.votes(c.hosts[0], lost.Name, lostID, inPlaceLimit)
	c.awaitPromoted(lost)
	c.wantValue("replaced", c.hosts)
	require.Equal(c.t, c.oldID, c.runningID(lost))
}

// restoreToEmptyDisks lets both releases save a snapshot. All members must then agree on the newer one.
func (c *mixedCluster) restoreToEmptyDisks() {
	location := c.t.TempDir() + "/"
	c.put("older")
	c.hosts[0].MustRun(c.binaries[c.hosts[0]], c.saveArgs(location)...)
	c.put("newer")
	c.hosts[2].MustRun(c.binaries[c.hosts[2]], c.saveArgs(location)...)
	require.Len(c.t, c.listSaved(c.hosts[0], location), 2)
	c.put("not saved")
	c.kill(c.hosts)
	for _, h := range c.hosts {
		h.Wipe("data")
	}
	c.restart(c.hosts, "--restore-snapshot", location, noBootWait)
	c.wantValue("newer", c.hosts)
}

func (c *mixedCluster) restoreInPlace() {
	c.put("good")
	c.saveEverywhere("good.db")
	c.put("bad")
	c.restart(c.hosts, c.request("good.db", 0)...)
	c.wantValue("good", c.hosts)
}

// recoverQuorum loses both disks of one release, so the other release has the only data.
func (c *mixedCluster) recoverQuorum() {
	c.put("recovered")
	c.kill(c.hosts)
	for _, h := range c.hosts[:2] {
		h.Wipe("data")
	}
	c.Each(c.hosts, func(h *lab.Host) {
		wantEnd(c.t, h.Run(c.binaries[h], c.rebirthArgs(c.version, "--old-cluster", c.oldID)...), 0, "of the new cluster")
	})
	c.restart(c.hosts)
	c.wantValue("recovered", c.hosts)
}

// exchangeBinaries starts each release on a data directory that the other has seeded.
func (c *mixedCluster) exchangeBinaries() {
	c.put("exchanged")
	first, last := c.hosts[0], c.hosts[2]
	c.binaries[first], c.binaries[last] = c.binaries[last], c.binaries[first]
	c.restart([]*lab.Host{first, last})
	c.wantValue("exchanged", c.hosts)
	assert.Equal(c.t, c.oldID, c.runningID(last))
	c.wantWorking()
}
