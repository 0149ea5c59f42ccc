//go:build e2e

package e2e

import "testing"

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
			voter.Put("greeting", "right")
			voter.Put("other", "value")
			voter.Etcdctl("compact", "--physical", "3")
			c.resize(all)
			c.UpdateCoreDNS(c.dns, c.zone)

			promoteWith := func(value string, status int, words string) {
				joiner.Wipe("data", "run.yaml")
				joiner.MustRun(etcdinit, c.joinArgs("join")...)
				p := joiner.Etcd(version, "--config-file", "run.yaml")
				c.Healthy(all...)
				p.Stop() // it forgets the hash that it stored while compacting, like a learner that copied a database
				spoil(t, joiner.Path("data/member/snap/db"), value)
				p = joiner.Etcd(version, "--config-file", "run.yaml")
				wantEnd(t, joiner.Run(etcdinit, "promote", "--wait", "--timeout", "30s", "--config-file", "etcd.yaml"), status, words)
				wantAll(t, "the status", voter.Etcdctl("endpoint", "status", "-w", "json"), `"revision":3,`)
				p.Kill()
			}
			promoteWith("wrong", 45, "at revision 3 the hash")
			promoteWith("right", 0, "promoted after")
		})
	}
}
