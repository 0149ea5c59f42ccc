//go:build kubernetes

package kubernetes

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestEmptyVolume damages two logs of three, and pastes the block for every member. The survivor must keep its
// volume, so that a quorum recovery has every write.
func TestEmptyVolume(t *testing.T) {
	inManualNamespace(t)
	const ns = "etcd" // Default names would select this cluster.
	namespace(t, ns)
	helm(t, ns, "install etcd deploy/helm"+noPause)
	allReady(t, ns, 3, 5*time.Minute)
	o := newOperator(t, connect(t, ns, "", service("etcd-1.etcd", ns)))
	o.fill(t, 100)
	o.damageLog(t, 0)
	o.damageLog(t, 2)
	deletePods(t, ns, "etcd-0", "etcd-2")
	refused(t, ns, "etcd-0", 44, 5*time.Minute)
	refused(t, ns, "etcd-2", 44, 5*time.Minute)
	eventually(t, 2*time.Minute, "the survivor is not ready", func() error {
		if pods(t, ns)["etcd-1"].ready() {
			return errors.New("etcd-1 is ready")
		}
		return nil
	})

	survivor := o.forMember(t, "empty-volume", 1)
	onlyNumber := edit(t, o.manual.block(t, "empty-volume"), "NUMBER", "0")
	must(t, "kubectl -n %s create role deleter --verb=delete --resource=pods,pvc", ns)
	must(t, "kubectl -n %s create rolebinding deleter --role=deleter --user=deleter", ns)
	const withoutReadAccess = `kubectl() { command kubectl --as=deleter "$@"; }` + "\n"
	for _, reader := range []shell{bash, zsh} {
		reader.refuses(t, ns, survivor, failureWord)
		reader.refuses(t, ns, withoutReadAccess+survivor, "Forbidden")
		reader.refuses(t, ns, onlyNumber, failureWord)
		reader.refuses(t, ns, o.script(t, "recovery-restart"), failureWord)
	}

	bash.succeeds(t, o.forMember(t, "empty-volume", 0))
	zsh.succeeds(t, o.forMember(t, "empty-volume", 2))
	refused(t, ns, "etcd-0", 42, 5*time.Minute)
	refused(t, ns, "etcd-2", 42, 5*time.Minute)

	o = recoverRelease(t, o.client)
	o.awaitAvailable(t)
	o.run(t, "recovery-off-helm")
	o.awaitAvailable(t)
	o.wantOnlyWrittenKeys(t)
}

// TestEmptyVolumeOfLostNode cuts the node's power, so that its pod's status stays as it was.
func TestEmptyVolumeOfLostNode(t *testing.T) {
	const ns = "lost-node"
	namespace(t, ns)
	helm(t, ns, "install etcd deploy/helm --set members=1")
	allReady(t, ns, 1, 5*time.Minute)
	o := newOperator(t, &client{ns: ns})
	oldClaims := claims(t, ns)
	block := o.forMember(t, "empty-volume", 0)

	control(t, "crash")
	t.Cleanup(func() {
		control(t, "boot")
		must(t, "kubectl wait node/node1 --for=condition=Ready --timeout=2m")
	})
	zsh.refuses(t, ns, block, failureWord)
	zsh.succeeds(t, o.inShell(t, "N=0\n"+o.manual.code(t, emptyVolumeSection, "kubectl")))
	zsh.succeeds(t, block)
	require.NotEqual(t, oldClaims, claims(t, ns))
}

// TestPendingPodShowsItsCause has a good volume whose pod fits on no node.
func TestPendingPodShowsItsCause(t *testing.T) {
	inParallel(t, 1)
	const ns = "pending"
	namespace(t, ns)
	helm(t, ns, "install etcd deploy/helm --set members=1")
	allReady(t, ns, 1, 5*time.Minute)
	must(t, "kubectl -n %s set resources statefulset/etcd -c etcd --requests=cpu=10000", ns)
	o := newOperator(t, &client{ns: ns})
	block := o.forMember(t, "pending-cause", 0)

	eventually(t, 3*time.Minute, "the block shows what the pod lacks", func() error {
		if out := bash.succeeds(t, block); !strings.Contains(out, "Insufficient cpu") {
			return errors.New(out)
		}
		return nil
	})
	require.Contains(t, zsh.succeeds(t, block), o.manual.code(t, emptyVolumeSection, "Node Affinity"))
}

// TestEmptyVolumeWhileExecWaits has a member that waits in etcd's container, because its peers never start.
func TestEmptyVolumeWhileExecWaits(t *testing.T) {
	inParallel(t, 3)
	const ns = "exec-waits"
	namespace(t, ns)
	must(t, "kubectl -n %s create quota one-pod --hard=pods=1", ns)
	must(t, "kubectl -n %s wait quota/one-pod --for=jsonpath='{.status.hard.pods}'=1 --timeout=1m", ns)
	applyBase(t, ns, noPausePatch+"components: [../components/exec]\n")
	eventually(t, 5*time.Minute, "the container of etcd-0 runs", func() error {
		if pods(t, ns)["etcd-0"].Status.Phase != "Running" {
			return errors.New("it has not started")
		}
		return nil
	})
	o := newOperator(t, &client{ns: ns})
	oldClaim := must(t, "kubectl -n %s get pvc data-etcd-0 -o jsonpath='{.metadata.uid}'", ns)
	block := o.forMember(t, "empty-volume", 0)

	zsh.refuses(t, ns, block, failureWord)
	o.run(t, "pause")
	zsh.succeeds(t, block)
	must(t, "kubectl -n %s delete quota one-pod", ns)
	o.run(t, "resume")
	require.NotContains(t, claims(t, ns), oldClaim)
}
