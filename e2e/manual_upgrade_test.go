//go:build e2e

package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/release"
)

// Hosts that were set up by the latest release's manual need no upgrade step, and still wait for a restore after a total loss.
func TestManualOfTheLatestRelease(t *testing.T) {
	t.Parallel()
	withBackups := firstClusterSetup
	withBackups.install = func(a *admin) {
		a.startCluster()
		a.scheduleBackups()
	}
	for _, setup := range []hostSetup{withBackups, productionSetup, existingClusterSetup} {
		t.Run(setup.name, func(t *testing.T) {
			followManual(t, asReleased(t, setup), []manualTask{
				{"upgrade", (*admin).upgradePackage},
				{"total loss", (*admin).stayDownUntilRestore},
			})
		})
	}
}

// Today's program and pages must work with the etcd-secrets that the latest release has created.
func TestManualRenewsTheLatestReleasesSecrets(t *testing.T) {
	t.Parallel()
	followManual(t, asReleased(t, productionSetup), []manualTask{
		{"upgrade", func(a *admin) {
			a.installPackage(a.desk)
			a.upgradePackage()
		}},
		{"renew", (*admin).renewCertificates},
		{"new CA", (*admin).replaceCA},
	})
}

// asReleased returns a setup that installs the latest release, and follows that release's pages.
func asReleased(t *testing.T, setup hostSetup) hostSetup {
	t.Helper()
	checkout, program := release.Tree(t, "docs", "deploy"), release.Built(t, "etcdinit")
	install := setup.install
	setup.install = func(a *admin) { install(&admin{site: a.site, t: a.t, checkout: checkout, program: program}) }
	return setup
}

// upgradePackage upgrades one member at a time. After each, all members must serve, and all timers' services must save.
func (a *admin) upgradePackage() {
	a.appendTo("/etc/etcd/etcdinit.env", "\nETCDINIT_MIN_AGE=0s", a.members...) // This stands for an hour between runs.
	cluster, before := a.clusterID(), a.run("etcdinit version", a.members[0])
	for _, upgraded := range a.members {
		id := a.memberID(upgraded)
		a.installPackage(upgraded)
		a.run("systemctl daemon-reload && systemctl restart etcd", upgraded)
		require.NotEqual(a.t, before, a.run("etcdinit version", upgraded))
		require.Equal(a.t, id, a.memberID(upgraded))
		require.Equal(a.t, cluster, a.clusterID())

		a.put("after " + upgraded.Name)
		a.wantKey("after " + upgraded.Name)
		for _, h := range a.members {
			snapshots := a.run("ls "+exampleLocation, h)
			a.run("systemctl is-active etcdinit-snapshot.timer; systemctl start etcdinit-snapshot", h)
			require.NotContains(a.t, snapshots, a.run("ls "+exampleLocation+" | tail -n 1", h), "%s has saved nothing", h.Name)
		}
	}
}
