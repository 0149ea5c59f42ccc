//go:build kubernetes

package kubernetes

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// besideSnapshots is etcdinit's message if all volumes are empty, but the backup location is not.
const besideSnapshots = "the backup location has snapshots"

func (o *operator) podNames(numbers []int) []string {
	var names []string
	for _, n := range numbers {
		names = append(names, o.podName(n))
	}
	return names
}

// loseVolumes destroys the volumes of these members. Their pods start on empty ones.
func (o *operator) loseVolumes(t *testing.T, numbers ...int) {
	t.Helper()
	loseVolume(t, o.ns, o.podNames(numbers)...)
}

// damageLogs overwrites the beginning of these members' write-ahead logs, and restarts their pods.
func (o *operator) damageLogs(t *testing.T, numbers ...int) {
	t.Helper()
	names := o.podNames(numbers)
	for _, name := range names {
		must(t, "shred -n 1 -s 4096 %s/data/member/wal/*.wal", claimDir(t, o.ns, "data-"+name))
	}
	deletePods(t, o.ns, names...)
	for _, name := range names {
		refused(t, o.ns, name, 44, 5*time.Minute)
	}
}

// loseVolumeWithNode binds a member's claim to a volume of a node that does not exist, so that its pod stays Pending.
func (o *operator) loseVolumeWithNode(t *testing.T, n int) {
	t.Helper()
	dir, _ := work(t)
	name := fmt.Sprintf("lost-%s-%d", o.ns, n)
	must(t, `mkdir -p %[1]s/pv/%[2]s
kubectl create -f - <<END
apiVersion: v1
kind: PersistentVolume
metadata: {name: pv-%[2]s}
spec:
  capacity: {storage: 10Gi}
  storageClassName: lost
  accessModes: [ReadWriteOnce]
  claimRef: {namespace: %[3]s, name: data-%[4]s}
  local: {path: %[1]s/pv/%[2]s}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [lost-node]}]}]}
END`, dir, name, o.ns, o.podName(n))
	t.Cleanup(func() { must(t, "kubectl delete pv pv-%s --wait=false", name) })
	o.loseVolumes(t, n)
	eventually(t, 2*time.Minute, "the new claim is bound to the lost node's volume", func() error {
		_, err := sh(t, fmt.Sprintf("kubectl -n %s get pvc data-%s | grep pv-%s", o.ns, o.podName(n), name))
		return err
	})
}

// awaitNoQuorum waits until every pod exists, and none is ready.
func (o *operator) awaitNoQuorum(t *testing.T, size int) {
	t.Helper()
	eventually(t, 3*time.Minute, o.ns+": no pod is ready", func() error {
		all := pods(t, o.ns)
		if len(all) != size {
			return fmt.Errorf("there are %d pods", len(all))
		}
		for name, p := range all {
			if p.ready() {
				return fmt.Errorf("%s is ready", name)
			}
		}
		return nil
	})
}

// wantWaitForRestore checks that three pods have found each other, and have written no data.
func (o *operator) wantWaitForRestore(t *testing.T) {
	t.Helper()
	for n := range 3 {
		name := o.podName(n)
		eventually(t, 5*time.Minute, o.ns+": "+name+" waits for a restore", func() error {
			log := logs(t, o.ns, name)
			if !strings.Contains(log, "etcd has not started") || !strings.Contains(log, filepath.Base(recoveryPage)) {
				return fmt.Errorf("the log is:\n%s", log)
			}
			return nil
		})
	}
	o.wantNoData(t)
}

// wantNoEmptyCluster checks that three pods have refused to start with this status and message, and have written no data.
func (o *operator) wantNoEmptyCluster(t *testing.T, status int, message string) {
	t.Helper()
	for n := range 3 {
		require.Contains(t, refused(t, o.ns, o.podName(n), status, 5*time.Minute), message)
	}
	o.wantNoData(t)
}

// wantNoData checks that etcd has run in none of three pods.
func (o *operator) wantNoData(t *testing.T) {
	t.Helper()
	noneStarted(t, o.ns)
	for n := range 3 {
		require.Empty(t, must(t, "find %s -name member", claimDir(t, o.ns, "data-"+o.podName(n))))
	}
}
