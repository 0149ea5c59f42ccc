//go:build e2e

package e2e

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// TestBackupPage runs the commands of docs/backup.md. A cluster goes back to an encrypted snapshot, and is
// then rebuilt from one disk. The lab has no user etcd, so root runs everything.
func TestBackupPage(t *testing.T) {
	t.Parallel()
	page, m, location := pagetest.Read(t, "../docs/backup.md"), newMachines(t, 4), t.TempDir()
	m.Require("age", "age-keygen")
	m.settings("ETCDINIT_SIZE=3\nSNAPSHOT_LOCATION=" + location + "\n")
	first, spare := m.hosts[0], m.all[3]
	block := func(name string) string {
		return strings.NewReplacer("runuser -u etcd -- ", "", "-g etcd ", "", "/var/backups/etcd/snapshots", location).Replace(page.Block(name))
	}
	everywhere := func(commands string) { m.Each(m.hosts, func(h *lab.Host) { m.sh(h, commands) }) }
	start := func() {
		m.Each(m.hosts, func(h *lab.Host) { m.launch(h, service) })
		m.await("etcdinit members")
	}
	start()
	m.sh(first, "etcdctl put greeting hello")
	m.sh(first, block("save"))
	m.sh(first, block("status"))

	spare.Write("root-password", "unused\n")
	drill := func(key string) {
		m.launch(spare, strings.ReplaceAll(block("drill"), "\\\n", ""))
		m.Eventually("the drill", time.Minute, func() error {
			if got := spare.Run("sh", "-ec", block("drill-read")); !strings.Contains(got.Stdout, key) {
				return errors.New(got.Stdout + got.Stderr)
			}
			return nil
		})
		m.stop(spare)
	}
	drill("greeting")
	m.sh(first, "etcdctl put after-the-first-drill yes\n"+block("save"))
	drill("after-the-first-drill")

	m.sh(first, block("key"))
	for _, h := range m.hosts[1:] {
		h.Write("backup-key.txt", first.Read("backup-key.txt"))
	}
	everywhere(block("encrypt"))
	m.sh(first, "rm "+location+"/*.db\n"+block("save"))
	m.sh(m.hosts[1], block("status"))
	m.sh(first, "age -d -i backup-key.txt -o plain.db "+location+"/*.age && "+m.Tool(lab.NewestEtcd+"/etcdutl")+" snapshot status plain.db")
	m.sh(first, "etcdctl put greeting newer")

	m.Each(m.hosts, m.stop)
	everywhere(block("aside"))
	everywhere(block("restore"))
	m.Setenv("ETCDINIT_REPLACE_AFTER", "0s") // this machine may have just booted
	start()
	m.wantGreeting(m.hosts[1])

	m.sh(first, "etcdctl put state 'not in a snapshot' && etcdctl get state")
	m.Each(m.hosts, m.stop)
	m.Each(m.hosts[1:], func(h *lab.Host) { m.sh(h, "rm -r /var/lib/etcd/default") })
	var printed string
	m.Each(m.hosts, func(h *lab.Host) {
		if out := m.sh(h, block("remains")); h == first {
			printed = out
		}
	})
	values := regexp.MustCompile(`--old-cluster (\S+) --at-least (\S+)`).FindStringSubmatch(printed)
	if values == nil {
		t.Fatalf("the dry run prints no command:\n%s", printed)
	}
	everywhere(strings.NewReplacer("OLD-CLUSTER-ID", values[1], "TERM/ENTRY", values[2]).Replace(block("rebirth")))
	start()
	if got := m.sh(m.hosts[1], "etcdctl get --print-value-only state"); got != "not in a snapshot\n" {
		t.Errorf("after the recovery the key is %q", got)
	}
	page.WantAllRun("rescue", "daily") // TestRescue and the stage systemd run these.
}
