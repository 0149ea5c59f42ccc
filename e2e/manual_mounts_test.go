//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// After a failed mount, a marker file or a snapshot directory on the root disk would hide that the volume is missing.
func TestManualLeavesTheRootDiskAlone(t *testing.T) {
	t.Parallel()
	a := &admin{site: newSite(t, quickStartSetup), t: t}
	h := a.members[0]
	a.installPackage(h)
	a.run("umount /var/lib/etcd /var/backups/etcd; install -d -o root -g root -m 0755 /var/lib/etcd", h)
	const listing = "find /var/lib/etcd /var/backups/etcd -printf '%p %u %m\\n'"
	before := a.run(listing, h)

	const kubeadmPage = "../docs/hosts/kubeadm.md"
	for _, step := range []struct{ section, block string }{
		{recoveryPage + "#prepare-a-new-disk", "disk"},
		{backupPage + "#save-a-snapshot", "location"},
		{backupPage + "#keep-older-snapshots", "daily"},
		{hostsPage + "#back-up", "backups"},
		{hostsPage + "#back-up", "root-backups"},
		{kubeadmPage + "#back-up", "backups"},
	} {
		// The units are not the subject here, and a save would wait for the cluster.
		commands := "systemctl() { :; }\n" + pasted(a.read(step.section).Block(step.block))
		result := a.try(commands, h)
		assert.Contains(t, strings.ToLower(output(result)), "is not a mountpoint", step)
		assert.Equal(t, before, a.run(listing, h), step)
	}
}
