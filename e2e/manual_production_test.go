//go:build e2e

package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestManualOnProduction runs the steps that do not fit into followManual, which expects all keys to stay.
func TestManualOnProduction(t *testing.T) {
	t.Parallel()
	s := newSite(t, productionSetup)
	s.install(&admin{site: s, t: t})
	for _, task := range []manualTask{
		{"stopped member", (*admin).checkStoppedMember},
		{"start over", (*admin).startOver},
	} {
		t.Run(task.name, func(t *testing.T) { task.run(&admin{site: s, t: t}) })
	}
}

// checkStoppedMember checks that the page's command shows a stopped member's state and its fix.
func (a *admin) checkStoppedMember() {
	steps := a.read(operationsPage + "#check-the-cluster")
	a.run("systemctl stop etcd", a.members[2])
	a.put("a leader")
	result := a.try(steps.Block("check"), a.members[0])
	a.run("systemctl start etcd", a.members[2])

	require.Equal(a.t, 34, result.Status)
	state := steps.Follow("troubleshooting.md#member-states").Inline("silent")
	require.Regexp(a.t, "etcd-3 +"+state, result.Stdout)
	require.Contains(a.t, output(result), "hint: start etcd there")
}

// startOver ends with a loss of all disks. The runbook must then restore the new cluster, and not the discarded one.
func (a *admin) startOver() {
	steps := a.read(operationsPage + "#start-over")
	first := a.members[0]
	a.put(discardedKey)
	a.saveSnapshot()
	oldID := a.clusterID()

	a.run(steps.Inline("systemctl stop etcd etcdinit-snapshot.timer"), a.members...)
	a.run(steps.Follow("recovery.md#move-a-members-data-aside").Block("aside"), a.members...)
	require.Contains(a.t, steps.Text, "snapshots out of `SNAPSHOT_LOCATION`")
	a.run("mkdir /var/backups/etcd/discarded; mv "+exampleLocation+"* /var/backups/etcd/discarded", first)
	a.run(steps.Inline("sed -i /^ETCDINIT_RESTORE_SNAPSHOT=/d /etc/etcd/etcdinit.env"), a.members...)
	a.run(steps.Inline("systemctl start --no-block etcd"), a.members...)
	require.NotEqual(a.t, oldID, a.clusterID())
	authentication := steps.Follow("install-systemd.md#authentication")
	a.run(a.asEtcdRoot(authentication.Block("users")), first)
	a.run(steps.Inline("etcdinit auth enable"), first)
	a.run(steps.Follow("clients.md#wait-for-a-manual-restore").Block("manual-restore"), a.members...)
	require.Empty(a.t, a.keys(first, ""))
	a.writeAsClient()

	a.put("after starting over")
	a.restartAll()
	a.stayDownUntilRestore()
	a.wantKey("after starting over")
	a.wantNoBadData()
}

// Each task must leave manual:// in place, so the members still wait at the end.
func TestManualRestoreOnProduction(t *testing.T) {
	t.Parallel()
	followManual(t, productionSetup, []manualTask{
		{"go back", (*admin).goBack},
		{"lost quorum", (*admin).recoverQuorum},
		{"total loss", (*admin).stayDownUntilRestore},
		{"replace", (*admin).replaceMember},
		{"second total loss", (*admin).stayDownUntilRestore},
	})
}

// stayDownUntilRestore boots all machines with new disks. They must neither restore nor start empty by themselves.
func (a *admin) stayDownUntilRestore() {
	forecast := a.read(clientsPage + "#wait-for-a-manual-restore").Inline("if all disks are lost: wait, then stop (34)")
	readForecast := a.read(backupPage + "#test-the-restore").Block("forecast")
	require.Contains(a.t, a.run(readForecast, a.members[0]), forecast)

	snapshot := a.saveSnapshot()
	a.loseDisks(a.members...)
	steps := a.read(recoveryPage + "#only-snapshots-are-left")
	a.run(steps.Follow("#prepare-a-new-disk").Block("disk"), a.members...)
	a.boot(a.members...)
	for _, h := range a.members {
		a.await("systemctl status etcd | grep 'Status:.*a running cluster or a restore'", h)
	}
	a.wantRefusal(steps.Block("start"), a.members...) // The reader has skipped step 1.
	a.run("test ! -e "+a.dataDir+"/member", a.members...)

	a.run(steps.Block("restore"), a.members...)
	a.run(steps.Block("restore"), a.members[0]) // The reader pastes twice.
	a.run(steps.Block("start"), a.members...)
	for _, h := range a.members {
		require.Contains(a.t, a.run(steps.Block("restored-file"), h), snapshot)
	}
	a.run(steps.Block("restore-finish"), a.members...)
	a.run(steps.Block("restore-finish"), a.members[1])
}
