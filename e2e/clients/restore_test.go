//go:build e2e

package clients

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// existingState is the setting of etcd that forbids an empty cluster.
const existingState = "initial-cluster-state: existing"

// printed returns code that the page's section on the restore must contain.
func (l *life) printed(code string) string {
	l.t.Helper()
	return pagetest.ReadSection(l.t, l.page.Path+"#restore-under-patroni").Inline(code)
}

func (l *life) forbidEmptyCluster() {
	for _, h := range l.hosts {
		h.Write("etcd.yaml", h.Read("etcd.yaml")+"\n"+l.printed(existingState)+"\n")
	}
}

func (l *life) backUp() {
	require.NoError(l.t, os.Mkdir(l.operator.Path("backups"), 0o700))
	l.api.lostFrom = time.Now().Add(-time.Millisecond)
	l.operator.MustRun(l.etcdinit, l.args("snapshot save", "backups")...)
}

// failOver shuts the primary down, and waits for rows that only the new primary has.
func (l *life) failOver() {
	leader := l.patroni.leaderKey()
	i := slices.IndexFunc(l.patroni.nodes, func(h *lab.Host) bool { return h.Name == leader })
	require.GreaterOrEqual(l.t, i, 0, "the leader key is %q", leader)
	l.formerPrimary = l.patroni.nodes[i]
	l.patroni.stopOn(l.formerPrimary)
	stopped := time.Now()
	l.poll("the failover", func() error {
		if !wroteSince(l.patroni.writes(), stopped) {
			return errors.New("nothing is written")
		}
		// While this key lists a node that is down, failsafe mode demotes the primary.
		if nodes := l.shell("etcdctl get /service/life/failsafe"); strings.Contains(nodes, leader) {
			return errors.New(nodes)
		}
		return nil
	})
}

// loseDisks restarts all members with empty disks. They must not start a cluster.
func (l *life) loseDisks() {
	for _, h := range l.members() {
		l.servers[h].Kill()
	}
	for _, h := range l.members() {
		h.Wipe("data")
		l.start(h, "--if-running=replace")
	}
	require.NoError(l.t, sleep.For(l.t.Context(), 15*time.Second))
	for _, h := range l.members() {
		require.True(l.t, l.servers[h].Running(), "%s does not wait", h.Name)
		require.NoDirExists(l.t, h.Path("data/member/wal"))
	}
	l.api.lostTo = time.Now()
}

// restore takes the steps of "Restore under Patroni".
func (l *life) restore() {
	lastPrimary := l.lastPrimary()
	require.NotEqual(l.t, l.formerPrimary.Name, lastPrimary.Name)
	l.printed("systemctl stop patroni")
	l.patroni.stopOn(lastPrimary)

	l.restoreEtcd()
	l.awaitTable(lastPrimary, "no members", func(table string) bool { return !strings.Contains(table, "pg-") })

	l.printed("systemctl start patroni")
	l.patroni.startOn(lastPrimary)
	leads := regexp.MustCompile(lastPrimary.Name + ".*" + l.printed("Leader") + ".*" + l.printed("running"))
	l.awaitTable(lastPrimary, "a leader", leads.MatchString)
	l.patroni.startOn(l.formerPrimary)
}

// lastPrimary returns the node that has most recently logged that it leads. Each line begins with its time.
func (l *life) lastPrimary() (primary *lab.Host) {
	messages := []string{
		l.printed("the leader with the lock"),
		// If etcd is lost just after a failover, the new primary has logged only one of these.
		l.printed("promoted self to leader"),
		l.printed("acquired session lock as a leader"),
	}
	leading := regexp.MustCompile(strings.Join(messages, "|"))
	var newest string
	for i, daemon := range l.patroni.daemons {
		for line := range strings.Lines(daemon.Log()) {
			if leading.MatchString(line) && line > newest {
				newest = line
				primary = l.patroni.nodes[i]
			}
		}
	}
	require.NotNil(l.t, primary, "no node has logged %q", leading)
	return primary
}

// restoreEtcd removes the state "existing" for the restore, because with a discovery source it forbids that too.
func (l *life) restoreEtcd() {
	for _, h := range l.hosts {
		h.Write("etcd.yaml", strings.ReplaceAll(h.Read("etcd.yaml"), existingState, ""))
	}
	for _, h := range l.members() {
		l.servers[h].Kill()
		require.NoError(l.t, os.CopyFS(h.Path("backups"), os.DirFS(l.operator.Path("backups"))))
		l.start(h, "--restore-snapshot=backups", "--replace-after=0s") // this machine may have just booted
	}
	l.healthy()
	l.forbidEmptyCluster()
}

// awaitTable repeats the page's patronictl list until its table is as wanted.
func (l *life) awaitTable(h *lab.Host, what string, wanted func(table string) bool) {
	l.t.Helper()
	list := strings.ReplaceAll(l.page.Block("patroni-list"), "/etc/patroni/config.yml", "patroni.yaml")
	l.poll("a table with "+what, func() error {
		result := h.Run("sh", "-ec", list)
		if result.Status != 0 || !wanted(result.Stdout) {
			return errors.New(result.Stdout + result.Stderr)
		}
		return nil
	})
}
