//go:build e2e

package e2e

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// The tests in this file follow the manual for hosts: first a setup, and then one task after another.
//
// They do only what a page says. They fill in placeholders, shorten waits, and stand in for systemd and
// for the package manager. If a task needs another step, the page must get that step first.
//
// Each task also works alone, as in -run 'TestManualOnFirstCluster/full_quota'.

const (
	installPage    = "../docs/install-systemd.md"
	unitPage       = "../docs/add-to-unit.md"
	hostsPage      = "../docs/hosts/README.md"
	operationsPage = "../docs/operations.md"
	backupPage     = "../docs/backup.md"
	recoveryPage   = "../docs/recovery.md"
	copyPage       = "../docs/copy-from-snapshot.md"
)

// manualTask is one procedure of the manual, with the failure that calls for it.
type manualTask struct {
	name string
	run  func(*admin)
}

// commonTasks run on every setup. Going back comes first, because it must work without an automatic restore.
var commonTasks = []manualTask{
	{"go back", (*admin).goBack},
	{"total loss", (*admin).restoreAutomatically},
	{"grow", (*admin).grow},
	{"shrink", (*admin).shrink},
	{"new name or address", (*admin).moveMember},
	{"new password", (*admin).changePassword},
	{"renew", (*admin).renewCertificates},
	{"replace", (*admin).replaceMember},
	{"lost quorum", (*admin).recoverQuorum},
	{"full quota", (*admin).freeQuota},
	{"upgrade", (*admin).upgradeEtcd},
	{"leave", (*admin).leave},
}

func TestManualOnFirstCluster(t *testing.T) {
	forEveryChange(t)
	t.Parallel()
	followManual(t, firstClusterSetup, commonTasks)
}

func TestManualOnOtherSetups(t *testing.T) {
	t.Parallel()
	for _, setup := range []hostSetup{productionSetup, addressesSetup, ownUnitSetup, existingClusterSetup} {
		t.Run(setup.name, func(t *testing.T) { followManual(t, setup, commonTasks) })
	}
}

// TestManualRareTasks runs the remaining tasks, each on a setup that needs it.
func TestManualRareTasks(t *testing.T) {
	t.Parallel()
	t.Run(productionSetup.name, func(t *testing.T) {
		followManual(t, productionSetup, []manualTask{
			{"drill", (*admin).drill},
			{"go back with slips", (*admin).goBackWithSlips},
			{"go back to the old password", (*admin).goBackToOldPassword},
			{"partitioned survivor", (*admin).recoverFromPartitionedSurvivor},
			{"lost password", (*admin).resetLostPassword},
			{"new machine", (*admin).replaceMachine},
			{"go back with a new machine", (*admin).goBackWithNewMachine},
			{"go back with stock etcd", (*admin).goBackWithStockEtcd},
		})
	})
	t.Run(firstClusterSetup.name, func(t *testing.T) {
		followManual(t, firstClusterSetup, []manualTask{
			{"skipped minor", (*admin).skipMinor},
			{"defragment", (*admin).defragment},
			{"failed start", (*admin).readFailedStart},
			{"shutdown", (*admin).shutDown},
			{"encryption", (*admin).encrypt},
			{"empty start", (*admin).undoEmptyStart},
			{"stalled restore", (*admin).finishStalledRestore},
			{"disk snapshot", (*admin).goBackToDiskSnapshot},
			{"undo from the old data", (*admin).undoFromOldData},
			{"authentication", (*admin).turnOnAuthenticationAndGoBack},
			{"restore", (*admin).restoreByHand},
			{"restore on new machines", (*admin).restoreOnNewMachines},
			{"move the data", (*admin).moveData},
			{"move the WAL", (*admin).moveWAL},
			{"go back with a separate WAL", (*admin).goBack},
			{"damaged logs", (*admin).restoreOverDamagedLogs},
		})
	})
	t.Run(addressesSetup.name, func(t *testing.T) {
		followManual(t, addressesSetup, []manualTask{{"move to DNS", (*admin).moveFromAddressesToDNS}})
	})
	t.Run(existingClusterSetup.name, func(t *testing.T) {
		followManual(t, existingClusterSetup, []manualTask{
			{"total loss", (*admin).stayDownUntilRestore},
			{"go back without a quorum", (*admin).goBackWithoutQuorum},
			{"give up after a commit", (*admin).replaceCommittedMember},
			{"move to DNS", (*admin).moveToDNS},
			{"total loss with DNS", (*admin).restoreAutomatically},
			{"go back with stock etcd", (*admin).goBackWithStockEtcd},
		})
	})
}

// The new CA must keep the added name, or the renamed member could not reconnect.
func TestManualReplacesSecrets(t *testing.T) {
	t.Parallel()
	followManual(t, productionSetup, []manualTask{
		{"new name", (*admin).addName},
		{"leaked key", (*admin).replaceLeakedKey},
		{"leaked JWT key", (*admin).replaceJWTKey},
		{"leaked password", (*admin).changePassword},
	})
}

// The leaked client comes last, because the other tasks write as its user.
func TestManualAfterMishapsWithSecrets(t *testing.T) {
	t.Parallel()
	followManual(t, productionSetup, []manualTask{
		{"gateway client", (*admin).connectGatewayClient},
		{"certificate without names", (*admin).tryCertificateWithoutNames},
		{"lost secrets", (*admin).replaceCAWithoutSecrets},
		{"expired CA", (*admin).replaceExpiredCA},
		{"leaked client", (*admin).lockOutLeakedClient},
	})
}

func TestManualRestoresElsewhere(t *testing.T) {
	t.Parallel()
	followManual(t, productionSetup, []manualTask{
		{"lost settings", (*admin).restoreWithoutSettings},
		{"copy", (*admin).restoreCopy},
	})
}

func TestManualRecoveryOnOneMachine(t *testing.T) {
	t.Parallel()
	for _, setup := range []hostSetup{firstClusterSetup, existingClusterSetup} {
		t.Run(setup.name, func(t *testing.T) {
			followManual(t, setup, []manualTask{{"recover", (*admin).recoverOnOneMachine}})
		})
	}
}

// installSite sets up a healthy cluster, and returns the reader who has installed it.
func installSite(t *testing.T, setup hostSetup) *admin {
	t.Helper()
	installer := &admin{site: newSite(t, setup), t: t}
	setup.install(installer)
	installer.awaitHealthy()
	return installer
}

// followManual sets up a cluster, and runs the tasks until one fails. After each task, all members
// must survive a restart, and have the keys from before it.
func followManual(t *testing.T, setup hostSetup, tasks []manualTask) {
	t.Helper()
	s := installSite(t, setup).site
	var keys []string
	for _, task := range tasks {
		passed := t.Run(task.name, func(t *testing.T) {
			a := &admin{site: s, t: t}
			key := "before " + task.name
			a.put(key)
			keys = append(keys, key)

			task.run(a)

			a.awaitHealthy()
			a.restartAll()
			for _, h := range a.members {
				require.Equal(t, slices.Sorted(slices.Values(keys)), a.keys(h, "before "), "the keys on %s", h.Name)
			}
		})
		if !passed {
			return
		}
	}
}
