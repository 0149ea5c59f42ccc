//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// pageBlock is the name of a block, and the link to its section.
type pageBlock struct{ section, block string }

// locationBlocks set the default snapshot location.
var locationBlocks = []pageBlock{
	{backupPage + "#save-a-snapshot", "location"},
	{hostsPage + "#back-up", "backups"},
	{hostsPage + "#back-up", "root-backups"},
}

// A new machine copies its settings from a member. With another location, it would save its snapshots where no restore looks.
func TestManualKeepsTheLocation(t *testing.T) {
	t.Parallel()
	a := &admin{site: newSite(t, firstClusterSetup), t: t}
	h := a.members[0]
	a.installPackage(h)
	const withoutCluster = "systemctl() { :; }; runuser() { :; }; etcdinit() { :; }\n"
	for _, step := range locationBlocks {
		for settings, want := range map[string]string{
			"ETCDINIT_SIZE=3":                    "/var/backups/etcd/snapshots",
			"SNAPSHOT_LOCATION=s3://bucket/etcd": "s3://bucket/etcd",
		} {
			a.run("echo "+settings+" >/etc/etcd/etcdinit.env", h)
			a.run(withoutCluster+pasted(a.read(step.section).Block(step.block)), h)
			assert.Equal(t, want, a.run(`. /etc/etcd/etcdinit.env; printf %s "$SNAPSHOT_LOCATION"`, h), step)
		}
	}
}

// After a failed mount, a marker file or a snapshot directory on the root disk would hide that the volume is missing.
func TestManualLeavesTheRootDiskAlone(t *testing.T) {
	t.Parallel()
	a := &admin{site: newSite(t, firstClusterSetup), t: t}
	h := a.members[0]
	a.installPackage(h)
	a.run("umount /var/lib/etcd /var/backups/etcd; install -d -o root -g root -m 0755 /var/lib/etcd", h)
	const listing = "find /var/lib/etcd /var/backups/etcd -printf '%p %u %m\\n'"
	before := a.run(listing, h)

	for _, step := range append([]pageBlock{
		{recoveryPage + "#prepare-a-new-disk", "disk"},
		{backupPage + "#keep-older-snapshots", "daily"},
	}, locationBlocks...) {
		// The units are not the subject here, and a save would wait for the cluster.
		commands := "systemctl() { :; }\n" + pasted(a.read(step.section).Block(step.block))
		result := a.try(commands, h)
		assert.Contains(t, strings.ToLower(output(result)), "is not a mountpoint", step)
		assert.Equal(t, before, a.run(listing, h), step)
	}
}
