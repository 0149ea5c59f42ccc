//go:build e2e

package clients

import (
	"os"

	"github.com/stretchr/testify/require"
)

// requireManualRestore gives every later start of a member the page's setting.
func (c *cluster) requireManualRestore() {
	require.Contains(c.t, c.page.Block("manual-restore"), "ETCDINIT_RESTORE_SNAPSHOT=manual://")
	for _, h := range c.hosts {
		h.Setenv("ETCDINIT_RESTORE_SNAPSHOT", "manual://")
	}
}

func (c *cluster) saveSnapshot() {
	require.NoError(c.t, os.Mkdir(c.operator.Path("backups"), 0o700))
	c.operator.MustRun(c.etcdinit, c.args("snapshot save", "backups")...)
}

// loseAllDisks restarts all members with empty disks. They must wait for a person.
func (c *cluster) loseAllDisks() {
	for _, h := range c.members() {
		c.servers[h].Kill()
	}
	for _, h := range c.members() {
		h.Wipe("data")
		c.start(h, "--if-running=replace")
	}
	for _, h := range c.members() {
		c.servers[h].WaitLog("a running cluster or a restore", patience)
	}
}

// restoreEtcd restarts the waiting members with the snapshots' location, for this start only.
func (c *cluster) restoreEtcd() {
	for _, h := range c.members() {
		require.True(c.t, c.servers[h].Running(), "%s does not wait", h.Name)
		require.NoDirExists(c.t, h.Path("data/member/wal"))
		c.servers[h].Kill()
	}
	for _, h := range c.members() {
		require.NoError(c.t, os.CopyFS(h.Path("backups"), os.DirFS(c.operator.Path("backups"))))
		c.start(h, "--restore-snapshot=backups", "--replace-after=0s") // this machine may have just booted
	}
	c.healthy()
}
