//go:build e2e

package e2e

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// newClusterWithLostDisks is a cluster that has run, is stopped, and has lost some disks. Its last write is
// acknowledged, but no member knows that it is committed.
func newClusterWithLostDisks(t *testing.T, version string, s shape, lost ...int) (c *cluster, old string) {
	t.Helper()
	c = newCluster(t, s)
	c.CoreDNS(c.dns, c.zone)
	c.init()
	procs := c.start(version)
	for i := range 50 {
		c.hosts[i%len(c.hosts)].Put("key"+strconv.Itoa(i), "value")
	}
	c.hosts[0].Put("last", "written")
	for _, p := range procs {
		p.Kill()
	}
	old = clusterOf(t, c.hosts[0])
	for _, i := range lost {
		c.hosts[i].Wipe("data", "run.yaml")
	}
	return c, old
}

// rebirthArgs are the arguments of a recovery on every host.
func (c *cluster) rebirthArgs(version string, more ...string) []string {
	return append([]string{
		"rescue", "--rebirth", "--config-file", "etcd.yaml", "--size", strconv.Itoa(len(c.hosts)), "--etcd", c.Tool("etcd-" + version),
		"--timeout", "1m",
	}, more...)
}

// runRecovery recovers the old cluster on all hosts.
func (c *cluster) runRecovery(version, old string) {
	c.t.Helper()
	c.Each(c.hosts, func(h *lab.Host) {
		wantEnd(c.t, h.Run(etcdinit, c.rebirthArgs(version, "--old-cluster", old)...), 0, "of the new cluster")
	})
}

// awaitRecovery waits until the recovery has succeeded on all hosts. If one still waits some
// seconds after the others, it was killed before its release: then etcd starts there for a
// while, see TestRebirthLast.
func (c *cluster) awaitRecovery(version string, runs map[*lab.Host]*lab.Proc) {
	c.t.Helper()
	var ended []*lab.Host
	late := time.Now().Add(8 * time.Second)
	for _, h := range c.hosts {
		select {
		case <-runs[h].Done():
		case <-time.After(time.Until(late)):
		}
	}
	for _, h := range c.hosts {
		if !runs[h].Running() {
			ended = append(ended, h)
		}
	}
	if len(ended) < len(c.hosts) {
		var started []*lab.Proc
		for _, h := range ended {
			h.MustRun(etcdinit, c.initArgs()...)
			started = append(started, h.Etcd(version, "--config-file", "run.yaml"))
		}
		defer func() {
			for _, p := range started {
				p.Kill()
			}
		}()
	}
	for _, h := range c.hosts {
		if status := runs[h].Wait(30 * time.Second); status != 0 || !strings.Contains(runs[h].Log(), "of the new cluster") {
			c.t.Fatalf("%s ends with %d: %s", h.Name, status, runs[h].Log())
		}
	}
}
