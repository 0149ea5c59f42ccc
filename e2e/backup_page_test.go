//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/pagetest"
)

// TestBackupPage runs the commands of docs/backup.md. A cluster goes back to a snapshot, and is then
// rebuilt from one disk.
func TestBackupPage(t *testing.T) {
	t.Parallel()
	const version = "3.7"
	page, location := pagetest.Read(t, "../docs/backup.md"), t.TempDir()
	c := newCluster(t, shape{size: 3, family: "4"})
	old := ""
	run := func(hosts []*lab.Host, names ...string) {
		t.Helper()
		paths := strings.NewReplacer("/etc/etcd/", "", "/run/etcd/etcd.yaml", "run.yaml", "/backup/etcd", location,
			"/var/lib/etcd/default", "data", "/var/lib/etcd/", "", "OLD-CLUSTER-ID", old)
		for _, name := range names {
			commands := paths.Replace(strings.ReplaceAll(page.Block(name), "\n", " && "))
			c.Each(hosts, func(h *lab.Host) { c.as(h, version, commands) })
		}
	}
	var procs []*lab.Proc
	stop := func() {
		for _, p := range procs {
			p.Kill()
		}
	}
	c.Require("age", "age-keygen")
	c.CoreDNS(c.dns, c.zone)
	c.init()
	procs = c.start(version)
	c.hosts[0].Put("state", "old")
	c.SameHash(c.hosts...) // the follower that is saved has the key
	run(c.hosts[:1], "save", "status")
	c.hosts[0].Put("state", "new")
	spare := c.Host("spare")
	c.as(spare, version, strings.ReplaceAll(page.Block("drill"), "/backup/etcd", location)+" &")
	wantAll(t, "the drill", spare.MustRun("/bin/sh", "-c", c.path(version)+page.Block("drill-read")), "state")
	stop()
	run(c.hosts, "aside", "restore")
	procs = c.start(version)
	if got := c.hosts[1].Get("state"); got != "old" {
		t.Errorf("after the restore the key is %q", got)
	}

	c.hosts[0].Put("state", "not in a snapshot")
	stop()
	for _, h := range c.hosts[1:] {
		h.Wipe("data", "run.yaml")
	}
	old = clusterOf(t, c.hosts[0])
	run(c.hosts, "remains", "rebirth")
	c.start(version)
	if got := c.hosts[1].Get("state"); got != "not in a snapshot" {
		t.Errorf("after the recovery the key is %q", got)
	}
	run(c.hosts[:1], "encrypt")
	c.as(c.hosts[0], version, "age -d -i backup-key.txt -o plain.db "+location+"/*.age && etcdutl snapshot status plain.db")
	page.WantAllRun("rescue") // it needs a cluster of one: TestRescue runs it
}
