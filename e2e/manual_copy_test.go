//go:build e2e

package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestManualBringsBackAPrefix(t *testing.T) {
	t.Parallel()
	followManual(t, productionSetup, []manualTask{{"deleted prefix", (*admin).bringBackPrefix}})
}

// bringBackPrefix deletes a prefix. Production's newest snapshot already lacks it, and another key has changed since.
func (a *admin) bringBackPrefix() {
	inProduction := func(commands string) string { return a.run(a.asEtcdRoot(commands), a.members[0]) }
	inProduction(`for n in 1 2 3; do etcdctl put /app/orders/$n old-$n; done
etcdctl put /app/orders-total old
etcdctl put /app/lock holder --lease "$(etcdctl lease grant 3600 | cut -d ' ' -f 2)"`)
	snapshot := a.saveSnapshot()
	inProduction("etcdctl del --prefix /app/orders/; etcdctl put /app/orders-total new")
	a.saveSnapshot()

	steps := a.read(copyPage + "#bring-back-a-deleted-prefix")
	a.issueClientCertificate(steps.Follow("operations.md#issue-a-certificate"))
	a.copySecrets(steps.Inline("root-password"), a.desk)
	drill := steps.Follow("backup.md#a-restore-drill").Block("drill")
	a.keepRunning(a.fill(drill, steps.Inline(exampleLocation), snapshot), a.desk)
	count, mirror := steps.Block("count"), steps.Block("mirror")
	a.wantSample(steps, a.await(count+" | grep .", a.desk), `3 "Lease" : 0`)
	require.Regexp(a.t, `"Lease" : [1-9]`, a.run(a.fill(count, "/app/orders/", "/app/"), a.desk))

	a.t.Log("a prefix that includes a newer key, and a terminal without the prefix")
	a.wantRefusal(a.fill(count, "/app/orders/", "/app/orders")+"\n"+mirror, a.desk)
	a.wantRefusal(mirror, a.desk)

	a.keepRunning(count+"\n"+mirror, a.desk).WaitLog("\n3\n", 2*time.Minute)
	require.Equal(a.t, []string{"/app/orders-total", "new", "/app/orders/1", "old-1", "/app/orders/2", "old-2", "/app/orders/3", "old-3"},
		strings.Fields(inProduction("etcdctl get --prefix /app/orders")))
}

func TestManualRefreshesStaging(t *testing.T) {
	t.Parallel()
	production, staging := installSite(t, productionSetup), installSite(t, productionSetup)
	production.put("from production")
	staging.put("from staging")
	staging.saveSnapshot()
	steps := staging.read(copyPage + "#refresh-staging-from-production")

	archive := production.run("cp "+production.saveSnapshot()+" production.db; tar -c production.db", production.members[0])
	staging.unpack(archive, staging.members...)
	staging.run(steps.Block("place"), staging.members...)

	restore := steps.Follow("recovery.md#the-cluster-has-bad-data")
	request := func(cluster string) string {
		setting := steps.Inline("SNAPSHOT=/var/lib/etcd/production.db")
		commands := staging.fill(restore.Block("request"), "SNAPSHOT="+exampleLocation+"NAME.keep", setting)
		return staging.fill(commands, "CLUSTER-ID", cluster)
	}
	production.wantRefusal(request(production.clusterID()), production.members[0])
	overStaging := staging.newInPlaceRestore("production.db", staging.clusterID())
	staging.run(request(overStaging.cluster), staging.members[0])
	staging.await(overStaging.isReady(), staging.members[0])
	staging.run(request(overStaging.cluster), staging.members[1:]...)
	for _, h := range staging.members {
		staging.await(restore.Block("restored"), h)
	}

	first, enable := staging.members[0], steps.Inline("etcdinit auth enable")
	require.Contains(t, staging.try(enable, first).Stderr, "root has another password")
	staging.run(steps.Inline("etcdinit cert client root"), staging.desk)
	staging.copySecrets("root.crt root.key", first, production.members[0])
	production.wantRefusal(steps.Block("own-password"), production.members[0])
	staging.run(staging.asEtcdRoot(steps.Block("own-password")), first) // The variables of an earlier task must do no harm.

	staging.run(enable, first)
	staging.awaitHealthy()
	snapshot := staging.saveSnapshot()
	staging.run(steps.Block("finish"), staging.members...)
	staging.run(steps.Follow("recovery.md#delete-the-old-data").Block("delete-old"), staging.members...)

	staging.restartAll()
	require.Equal(t, []string{"from production"}, staging.keys(first, "from "))
	staging.writeAsClient()
	require.Contains(t, staging.run(staging.read(backupPage+"#check-a-snapshot").Block("status"), first), snapshot)
	staging.testSnapshotService(staging.read(backupPage + "#schedule"))
}
