//go:build e2e

package e2e

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestPromoteAfterCompaction: the cluster is compacted up to its latest revision, and no client
// writes. A learner with a wrong value is removed, and one with the right keys is promoted.
func TestPromoteAfterCompaction(t *testing.T) {
	t.Parallel()
	for _, version := range minors("3.6") {
		t.Run(version, func(t *testing.T) {
			c := newCluster(t, shape{size: 2, family: "4"})
			all := c.hosts
			voter, joiner := all[0], all[1]
			c.resize(all[:1])
			c.CoreDNS(c.dns, c.zone)
			c.init()
			c.start(version)
			const large = 12 // more than 1 MB, so that the learner copies the database
			voter.Put("greeting", "right")
			for i := range large {
				voter.Put("large"+strconv.Itoa(i), strings.Repeat("x", 100<<10))
			}
			revision := strconv.Itoa(large + 2)
			voter.Etcdctl("compact", "--physical", revision)
			c.resize(all)
			c.UpdateCoreDNS(c.dns, c.zone)
			promote := []string{"promote", "--wait", "--timeout", "30s", "--config-file", "etcd.yaml", "--size", "2"}

			joiner.MustRun(etcdinit, c.joinArgs("join")...)
			p := joiner.Etcd(version, "--config-file", "run.yaml")
			c.Healthy(all...)
			time.Sleep(time.Second) // it applies the log
			p.Stop()
			spoil(t, joiner.Path("data/member/snap/db"), "right", "wrong")
			p = joiner.Etcd(version, "--config-file", "run.yaml")
			wantEnd(t, joiner.Run(etcdinit, promote...), 45, "at revision "+revision+" the hash")
			p.Kill()

			joiner.Wipe("data", "run.yaml")
			joiner.MustRun(etcdinit, c.joinArgs("join")...)
			joiner.Etcd(version, "--config-file", "run.yaml")
			wantEnd(t, joiner.Run(etcdinit, promote...), 0, "promoted after")
			wantAll(t, "the status", voter.Etcdctl("endpoint", "status", "-w", "json"), `"revision":`+revision+",")
		})
	}
}
