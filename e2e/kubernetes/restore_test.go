//go:build kubernetes

package kubernetes

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// chartLocation is where a release etcd saves on its backup claim.
const chartLocation = "/backup/etcd"

// installWithBackupClaim installs the chart with a backup claim, and otherwise with its defaults for backups.
// It returns the claim's directory on the node.
func installWithBackupClaim(t *testing.T, ns string, size int) (*operator, string) {
	t.Helper()
	namespace(t, ns)
	volume := sharedClaim(t, ns, "etcd-backup")
	helm(t, ns, fmt.Sprintf("install etcd deploy/helm --set backup.enabled=true,backup.existingClaim=etcd-backup,members=%d", size)+noPause)
	allReady(t, ns, size, 5*time.Minute)
	o := newOperator(t, connect(t, ns, "", service("etcd-client", ns)))
	o.fill(t, 10)
	o.apply = func(s taskSettings) { o.upgrade(t, o.chartValues(t, s)) }
	return o, volume
}

// upgrade sets values of the chart, and waits for the rollout.
func (o *operator) upgrade(t *testing.T, values string) {
	t.Helper()
	helm(t, o.ns, "upgrade etcd deploy/helm --reuse-values --set "+values)
	must(t, "kubectl -n %s rollout status statefulset/etcd --timeout=470s", o.ns)
}

// TestGoBackWithSlips leaves out or spoils each earlier step, and then pastes the restore twice.
func TestGoBackWithSlips(t *testing.T) {
	t.Parallel()
	o, volume := installWithBackupClaim(t, "slips", 3)
	o.shell = zsh
	snapshot := chartLocation + "/" + o.save(t)

	o.refusesRestore(t, goBackSection, snapshot, "check_backups_suspended")
	o.apply(taskSettings{suspended: true})

	t.Log("Only another release names the snapshot.")
	must(t, "kubectl -n %s create configmap other --from-literal=restore-snapshot=%s", o.ns, snapshot)
	o.refusesRestore(t, goBackSection, snapshot, "check_members_name_file")

	t.Log("The members lack the backup's mount.")
	o.upgrade(t, "etcdinit.restoreSnapshot="+snapshot)
	o.refusesRestore(t, goBackSection, snapshot, "check_members_read_file")

	t.Log("The setting is a location, where the block's own save would become the newest snapshot.")
	o.apply(taskSettings{suspended: true, snapshot: chartLocation})
	o.refusesRestore(t, goBackSection, chartLocation, "check_members_read_file")

	t.Log("An empty start is allowed.")
	o.apply(taskSettings{suspended: true, snapshot: snapshot})
	const allowEmpty = `kubectl -n %s patch configmap etcd -p '{"data": {"restore-allow-empty": %s}}'`
	must(t, allowEmpty, o.ns, `"true"`)
	o.refusesRestore(t, goBackSection, snapshot, "check_members_name_file")
	must(t, allowEmpty, o.ns, "null")

	t.Log("A partition could give new pods an earlier template.")
	o.upgrade(t, "updateStrategy.rollingUpdate.partition=3")
	o.refusesRestore(t, goBackSection, snapshot, "check_partition_is_zero")
	o.upgrade(t, "updateStrategy.rollingUpdate.partition=0")

	t.Log("The present data cannot be saved.")
	must(t, "chmod a-w %s/etcd", volume)
	o.refusesRestore(t, goBackSection, snapshot, "save_present_data")
	must(t, "chmod u+w %s/etcd", volume)
	o.verify(t)

	o.putMistake(t)
	o.restore(t, goBackSection, snapshot)
	o.wantNoMistake(t)

	t.Log("A repetition keeps the writes since the first restore.")
	o.fill(t, 10)
	_, afterCheck, _ := strings.Cut(o.restore(t, goBackSection, snapshot), "SHA-256")
	kept := chartLocation + "/" + snapshotName(t, afterCheck)
	o.apply(taskSettings{suspended: true, snapshot: kept})
	o.restore(t, goBackSection, kept)
	o.apply(taskSettings{})
	o.refusesRestore(t, lossSection, kept, "check_backups_suspended")
	o.verify(t)
}

// TestRestoreWithoutQuorum gives up the two volumes that five members have left.
func TestRestoreWithoutQuorum(t *testing.T) {
	t.Parallel()
	o, volume := installWithBackupClaim(t, "no-quorum", 5)
	const otherRelease = "data-etcd-2-0" // of a StatefulSet etcd-2
	sharedClaim(t, o.ns, otherRelease)
	must(t, "kubectl -n %s label pvc --all --overwrite app.kubernetes.io/name=etcd app.kubernetes.io/instance=etcd", o.ns)
	spared := claims(t, o.ns, "etcd-backup", otherRelease)
	snapshot := chartLocation + "/" + o.save(t)
	o.putMistake(t)
	loseVolume(t, o.ns, "etcd-0", "etcd-1", "etcd-2")
	for _, name := range []string{"etcd-0", "etcd-1", "etcd-2"} {
		refused(t, o.ns, name, 42, 5*time.Minute)
	}
	upgrade := "upgrade etcd deploy/helm --reuse-values " + o.manual.code(t, lossSection, "--no-hooks") + " --set "
	helm(t, o.ns, upgrade+o.chartValues(t, taskSettings{suspended: true}))

	t.Log("The argument skips no check.")
	o.refusesRestore(t, lossSection, snapshot, "check_members_name_file")
	helm(t, o.ns, upgrade+"etcdinit.restoreSnapshot="+snapshot)
	o.refusesRestore(t, lossSection, snapshot, "check_members_read_file")

	t.Log("Without the argument, the volumes stay.")
	helm(t, o.ns, upgrade+o.chartValues(t, taskSettings{suspended: true, snapshot: snapshot}))
	before := claims(t, o.ns)
	out, _ := o.shell.paste(t, edit(t, o.restoreScript(goBackSection, snapshot), "--timeout=15m", "--timeout=5s"))
	require.Contains(t, out, "FAILED at save_present_data")
	require.Equal(t, before, claims(t, o.ns))

	t.Log("The last save fails, and the printed command completes the restore.")
	must(t, "chmod a-w %s/etcd", volume)
	out, _ = o.shell.paste(t, o.restoreScript(lossSection, snapshot))
	require.Contains(t, out, "FAILED after the deletion")
	must(t, "chmod u+w %s/etcd", volume)
	_, printed, _ := strings.Cut(out, ", and run: ")
	snapshotName(t, o.shell.succeeds(t, o.withFunctions(printed)))

	o.apply(taskSettings{})
	o.voters(t, 5, "", memberList{})
	o.wantNoMistake(t)
	o.wantNoTerminatingClaim(t)
	require.Equal(t, spared, claims(t, o.ns, "etcd-backup", otherRelease))
}

// TestTerminatingClaims follows docs/upgrading.md after the claims were deleted under running pods.
func TestTerminatingClaims(t *testing.T) {
	t.Parallel()
	o, _ := installWithBackupClaim(t, "terminating", 3)
	const pauseRefusal = "FAILED: a pause needs"
	o.upgrade(t, "persistence.whenScaled=Delete")
	zsh.refuses(t, o.ns, o.script(pauseSection, 0), pauseRefusal)
	o.upgrade(t, "persistence.whenScaled=Retain")
	must(t, "kubectl -n %s delete pvc data-etcd-{0,1,2} --wait=false", o.ns)
	zsh.refuses(t, o.ns, o.script(pauseSection, 0), pauseRefusal)

	o.save(t)
	o.fill(t, 10)
	for i := range 3 {
		name := fmt.Sprint("etcd-", i)
		variables := fmt.Sprintf("MEMBER=%s HEALTHY=etcd-%d DOMAIN=etcd.%s", name, (i+1)%3, o.ns)
		replace := edit(t, o.script("A volume is lost", 0), "MEMBER=etcd-2 HEALTHY=etcd-0 DOMAIN=etcd.etcd", variables)
		deletePods(t, o.ns, name)
		refused(t, o.ns, name, 42, 5*time.Minute)
		zsh.succeeds(t, replace)
		zsh.refuses(t, o.ns, replace, failureWord) // A repetition would remove the healthy member.
	}
	o.wantNoTerminatingClaim(t)
	o.pauseAndResume(t)
}
