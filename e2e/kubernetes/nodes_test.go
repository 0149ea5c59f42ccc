//go:build kubernetes

package kubernetes

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	// poolTaint is the value of the taint that keeps the pods of other tests from a nodePool.
	poolTaint = "pool"
	// poolStorageClass is the StorageClass of a nodePool's local volumes.
	poolStorageClass = "local"
)

// nodePool is a group of added nodes with local volumes. Only one test may have one at a time.
type nodePool struct {
	first   int // the number of the first node
	nodes   []string
	dead    []string
	volumes []string
}

// newNodePool returns an empty pool. Call it before namespace, so that the nodes are removed after their pods.
// No two tests may use the same node number. TestOtherNodes uses those below 10.
func newNodePool(t *testing.T, firstNode int) *nodePool {
	t.Helper()
	dir, _ := work(t)
	must(t, `kubectl create -f - <<END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: %s}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
END`, poolStorageClass)
	pool := &nodePool{first: firstNode}
	t.Cleanup(func() {
		for _, node := range pool.nodes {
			control(t, "leave", nodeNumber(node))
		}
		for _, volume := range pool.volumes {
			// Without the lock, the volume could vanish while another test reclaims it.
			must(t, "flock %s/run/reclaim.lock kubectl delete pv %s --timeout=1m", dir, volume)
		}
		must(t, "kubectl delete storageclass %s", poolStorageClass)
	})
	return pool
}

func nodeNumber(node string) string { return strings.TrimPrefix(node, "node") }

// chartValues returns the values that put the chart's members on the pool's volumes.
func (p *nodePool) chartValues() []string {
	return []string{"persistence.storageClass=" + poolStorageClass, "tolerations[0].key=etcdinit-e2e", "tolerations[0].value=" + poolTaint}
}

// addNodes adds nodes with one volume each.
func (p *nodePool) addNodes(t *testing.T, count int) {
	t.Helper()
	for range count {
		p.addVolume(t, p.addNode(t))
	}
}

// addNode adds a node without a volume, and returns its name.
func (p *nodePool) addNode(t *testing.T) string {
	t.Helper()
	node := fmt.Sprint("node", p.first+len(p.nodes))
	p.nodes = append(p.nodes, node)
	control(t, "join", nodeNumber(node), poolTaint)
	return node
}

// addVolume adds an empty volume that only pods on this node can mount.
func (p *nodePool) addVolume(t *testing.T, node string) {
	t.Helper()
	dir, _ := work(t)
	name := fmt.Sprintf("%s-%d", node, len(p.volumes))
	must(t, `mkdir %[1]s/pv/%[2]s
kubectl create -f - <<END
apiVersion: v1
kind: PersistentVolume
metadata: {name: pv-%[2]s}
spec:
  capacity: {storage: 10Gi}
  storageClassName: %[3]s
  accessModes: [ReadWriteOnce]
  local: {path: %[1]s/pv/%[2]s}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%[4]s]}]}]}
END`, dir, name, poolStorageClass, node)
	p.volumes = append(p.volumes, "pv-"+name)
}

// powerOff cuts the power of these pods' nodes at the same time.
func (p *nodePool) powerOff(t *testing.T, ns string, names ...string) {
	t.Helper()
	all := pods(t, ns)
	var numbers []string
	for _, name := range names {
		node := all[name].Spec.NodeName
		require.Contains(t, p.nodes, node)
		t.Logf("%s loses its power, with %s", node, name)
		p.dead = append(p.dead, node)
		numbers = append(numbers, nodeNumber(node))
		// A pod that remains on a dead node would block the deletion of the namespace.
		t.Cleanup(func() { must(t, "kubectl -n %s delete pods --field-selector spec.nodeName=%s --force", ns, node) })
	}
	control(t, "off", numbers...)
}

// awaitUnreachable waits until Kubernetes has tainted the dead nodes, and counts none of their pods as ready.
// That takes about 50 s. A shorter grace period would also apply to the first node, which is often overloaded.
func (p *nodePool) awaitUnreachable(t *testing.T, ns string) {
	t.Helper()
	const limit = 3 * time.Minute
	eventually(t, limit, "no pod on a dead node is ready", func() error {
		for name, member := range pods(t, ns) {
			if member.ready() && slices.Contains(p.dead, member.Spec.NodeName) {
				return fmt.Errorf("%s is ready", name)
			}
		}
		return nil
	})
	for _, node := range p.dead {
		eventually(t, limit, node+" is tainted", func() error {
			_, err := sh(t, "kubectl get node "+node+" -o jsonpath='{.spec.taints}' | grep node.kubernetes.io/unreachable")
			return err
		})
	}
}
