//go:build kubernetes

package kubernetes

import (
	"fmt"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// chartLocation is where the release prod saves on its backup claim.
const chartLocation = "/backup/prod-etcd"

// installWithBackupClaim installs the chart as the release prod, so that no name is the manual's. It has a backup
// claim, and otherwise the defaults for backups.
func installWithBackupClaim(t *testing.T, ns string, size int) *operator {
	t.Helper()
	namespace(t, ns)
	sharedClaim(t, ns, "backups")
	helm(t, ns, fmt.Sprintf("install prod deploy/helm --set backup.enabled=true,backup.existingClaim=backups,members=%d", size)+noPause)
	allReady(t, ns, size, 5*time.Minute)
	o := newOperator(t, connect(t, ns, "", service("prod-etcd-client", ns)))
	o.release = "prod"
	o.statefulSet = "prod-etcd"
	o.fill(t, 10)
	return o
}

// TestGoBackWithSlips makes an operator's mistakes. After each, the cluster has every write, or exactly the snapshot.
func TestGoBackWithSlips(t *testing.T) {
	firstInParallel(t, 3)
	o := installWithBackupClaim(t, "slips", 3)
	o.shell = zsh
	volumes := claims(t, o.ns)
	snapshot := chartLocation + "/" + o.save(t)
	inSnapshot := slices.Clone(o.written)
	cluster := o.savePresentData(t)
	keepsEveryWrite := func(what string, slip func()) {
		before := o.clusterID(t)
		o.during(t, what, slip).keptQuorum(t)
		require.Equal(t, before, o.clusterID(t), what)
	}
	refusesRestart := func() { zsh.refuses(t, o.ns, o.script(t, "back-restart-others"), failureWord) }
	withAnotherSnapshot := func(block string) string { return edit(t, o.script(t, block), snapshot, chartLocation+"/another.db") }
	requestIsIgnored := func() {
		o.request(t)
		o.awaitLog(t, o.manual.code(t, goBackSection, "is ignored"))
		o.awaitAvailable(t)
		refusesRestart()
		zsh.refuses(t, o.ns, o.script(t, "back-check"), failureWord)
	}

	keepsEveryWrite("a mistyped file", func() {
		out, err := o.tryChoice(t, snapshot+"x", cluster)
		require.Error(t, err, out)
		o.request(t)
		o.awaitLog(t, snapshot+"x")
		refusesRestart()
		o.giveUp(t)
	})
	keepsEveryWrite("a wrong ID", func() {
		o.choose(t, snapshot, "1234567890123456")
		requestIsIgnored()
		o.giveUp(t)
	})
	keepsEveryWrite("giving up after step 2", func() {
		o.choose(t, snapshot, cluster)
		o.request(t)
		o.awaitReadyToRestore(t)
		zsh.refuses(t, o.ns, o.forMember(t, "delete-old", 2), failureWord)

		t.Log("A corrected request has not reached the StatefulSet.")
		zsh.refuses(t, o.ns, withAnotherSnapshot("back-restart-others"), failureWord)
		zsh.refuses(t, o.ns, withAnotherSnapshot("back-restart-all"), failureWord)

		t.Log("Until the last pod restarts, its log is about the previous request.")
		const strategy = "upgrade prod deploy/helm --reuse-values --set updateStrategy.type="
		helm(t, o.ns, strategy+"OnDelete,restoreInPlace.snapshot="+snapshot+"x")
		must(t, "while kubectl -n %s get statefulset prod-etcd -o yaml | grep updatedReplicas; do sleep 1; done", o.ns)
		refusesRestart()
		helm(t, o.ns, strategy+"RollingUpdate,restoreInPlace.snapshot="+snapshot)
		o.giveUp(t)
	})

	t.Log("A save between the steps does not change the choice.")
	o.savePresentData(t)
	o.request(t)
	o.awaitReadyToRestore(t)
	o.save(t)
	o.run(t, "back-restart-others")
	o.checkAndSave(t)
	refusesRestart()
	zsh.refuses(t, o.ns, withAnotherSnapshot("back-check"), failureWord)
	o.written = inSnapshot
	o.wantOnlyWrittenKeys(t)

	keepsEveryWrite("all blocks again with the old ID", func() {
		o.savePresentData(t)
		o.choose(t, snapshot, cluster)
		requestIsIgnored()
		o.run(t, "back-save")
		o.removeRequest(t)
		o.awaitAvailable(t)
	})
	keepsEveryWrite("the old data is deleted", func() {
		zsh.refuses(t, o.ns, edit(t, o.forMember(t, "delete-old", 2), `DIR=\S+`, "DIR=/missing"), failureWord)
		o.deleteOldData(t, 2, dataMount, dataMount+"/data")
	})
	require.Equal(t, volumes, claims(t, o.ns))
}

// TestRestoreWithoutQuorum restores five members twice: in place with two volumes, and then without a usable volume.
func TestRestoreWithoutQuorum(t *testing.T) {
	firstInParallel(t, 5)
	o := installWithBackupClaim(t, "no-quorum", 5)
	snapshot := chartLocation + "/" + o.save(t)
	cluster := o.clusterID(t)
	o.putMistake(t)
	zsh.refuses(t, o.ns, o.forMember(t, "empty-volume", 0), failureWord)
	loseVolume(t, o.ns, o.podName(2), o.podName(3), o.podName(4))
	refused(t, o.ns, o.podName(4), 42, 5*time.Minute)

	o.suspend(t, true)
	require.Contains(t, o.run(t, "back-list"), path.Base(snapshot))
	require.Contains(t, logs(t, o.ns, o.podName(0)), cluster)
	o.choose(t, snapshot, cluster)
	zsh.refuses(t, o.ns, o.script(t, "back-restart-all"), failureWord)
	o.request(t)
	o.run(t, "back-restart-all")
	o.checkAndSave(t)
	o.wantOnlyWrittenKeys(t)

	t.Log("With the request still in place, one log is damaged and the other volumes are lost.")
	o.putMistake(t)
	o.save(t)
	o.run(t, "pause")
	o.damageLog(t, 0)
	for n := 1; n < 5; n++ {
		bash.succeeds(t, o.forMember(t, "empty-volume", n))
	}
	must(t, "kubectl -n %s scale statefulset %s --replicas=5", o.ns, o.statefulSet)
	refused(t, o.ns, o.podName(0), 44, 5*time.Minute)

	o.restoreOnEmptyVolumes(t, snapshot, 0)
	o.voters(t, 5, "", memberList{})
	o.wantOnlyWrittenKeys(t)
}

// TestRestoreSingleMember goes back, and then follows docs/upgrading.md for a claim that is Terminating.
func TestRestoreSingleMember(t *testing.T) {
	inParallel(t, 1)
	o := installWithBackupClaim(t, "restore-single", 1)
	snapshot := chartLocation + "/" + o.save(t)
	o.putMistake(t)
	o.choose(t, snapshot, o.savePresentData(t))
	o.request(t)
	o.checkAndSave(t)
	o.removeRequest(t)
	o.awaitAvailable(t)
	o.wantOnlyWrittenKeys(t)

	o.fill(t, 10)
	must(t, "kubectl -n %s delete pvc data-%s --wait=false", o.ns, o.podName(0))
	o.restoreOnEmptyVolumes(t, chartLocation+"/"+o.save(t))
	o.wantOnlyWrittenKeys(t)
}

// TestGoBackBeforeAuthentication restores a snapshot that has no users. The last step must close the cluster again.
func TestGoBackBeforeAuthentication(t *testing.T) {
	inParallel(t, 1)
	o := installWithBackupClaim(t, "before-auth", 1)
	snapshot := chartLocation + "/" + o.save(t)
	cluster := o.clusterID(t)
	helm(t, o.ns, "upgrade prod deploy/helm --reuse-values --wait --set jobs.scaleDown=always "+withAuth(t, o.ns))
	o.awaitAvailable(t)
	needsUser(t, o.ns, o.podName(0))

	o.suspend(t, true)
	o.choose(t, snapshot, cluster)
	o.request(t)
	o.checkAndSave(t)
	o.wantOnlyWrittenKeys(t) // This client has no password.
	o.removeRequest(t)
	o.awaitAvailable(t)
	needsUser(t, o.ns, o.podName(0))
}

// TestTerminatingClaims follows docs/upgrading.md after the claims were deleted under running pods.
func TestTerminatingClaims(t *testing.T) {
	inParallel(t, 3)
	o := installWithBackupClaim(t, "terminating", 3)
	const pauseRefusal = "FAILED: a pause needs"
	o.upgrade(t, "persistence.whenScaled=Delete")
	zsh.refuses(t, o.ns, o.script(t, "pause"), pauseRefusal)
	o.upgrade(t, "persistence.whenScaled=Retain")
	must(t, "kubectl -n %s delete pvc data-prod-etcd-{0,1,2} --wait=false", o.ns)
	zsh.refuses(t, o.ns, o.script(t, "pause"), pauseRefusal)

	o.save(t)
	o.fill(t, 10)
	for i := range 3 {
		name := o.podName(i)
		variables := fmt.Sprintf("MEMBER=$STS-%d HEALTHY=$STS-%d", i, (i+1)%3)
		replace := edit(t, o.script(t, "replace-member"), `MEMBER=\S+ HEALTHY=\S+`, variables)
		deletePods(t, o.ns, name)
		refused(t, o.ns, name, 42, 5*time.Minute)
		zsh.succeeds(t, replace)
		zsh.refuses(t, o.ns, replace, failureWord) // A repetition would remove the healthy member.
	}
	o.wantNoTerminatingClaim(t)
	o.pauseAndResume(t)
}
