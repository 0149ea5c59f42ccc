//go:build kubernetes

package kubernetes

import (
	"crypto/tls"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// shortDNSCache is the cache time of EKS and k3s.
const shortDNSCache = 5 * time.Second

// leavesAMember fails if a client that lists the pods' names, as Milvus does, stalls while replacePods replaces all three pods.
// Without a pause, the last pod stops while gRPC still tries the first pod's old address.
func leavesAMember(t *testing.T, ns string, certificate *tls.Config, replacePods func()) {
	t.Helper()
	before := allReady(t, ns, 3, 4*time.Minute)
	app, stop := startApplication(t, certificate, podEndpoints(ns))
	defer stop()

	began := time.Now()
	replacePods()
	restarted(t, ns, before)

	longest, _ := app.longestStall(t, began)
	t.Logf("the pods were replaced in %.0f s, and the longest stall took %.1f s", time.Since(began).Seconds(), longest.Seconds())
	assert.LessOrEqual(t, longest, 3*time.Second, "the longest stall") // This allows for an election.
}

// TestRolloutLeavesClientsAMember upgrades the latest release's chart, and then restarts the pods.
func TestRolloutLeavesClientsAMember(t *testing.T) {
	const ns = "kept-connections"
	withDNSCache(t, shortDNSCache)
	namespace(t, ns)
	certificate := createSharedCertificate(t, ns)
	helm(t, ns, "install etcd "+earlierChart(t)+" --wait "+sharedCertificateValues)

	leavesAMember(t, ns, certificate, func() { helm(t, ns, "upgrade etcd deploy/helm "+sharedCertificateValues) })

	restart := strings.NewReplacer("NAMESPACE", ns, "STATEFULSET", "etcd").Replace(read(t, operationsPage).block(t, "restart"))
	leavesAMember(t, ns, certificate, func() { bash.succeeds(t, restart) })
}

// TestDrain evicts the pods as quickly as their budget allows, and then drains their nodes with the page's command.
func TestDrain(t *testing.T) {
	const ns = "drain"
	withDNSCache(t, shortDNSCache)
	pool := newNodePool(t, 40)
	pool.addNodes(t, 3)
	namespace(t, ns)
	certificate := createSharedCertificate(t, ns)
	helm(t, ns, "install etcd deploy/helm "+sharedCertificateValues+" --set '"+strings.Join(pool.chartValues(), ",")+"'")

	leavesAMember(t, ns, certificate, func() { evictAll(t, ns) })

	_, err := sh(t, "kubectl drain --dry-run=client "+pool.nodes[0])
	require.ErrorContains(t, err, "local storage")
	drain := read(t, operationsPage).block(t, "drain")
	leavesAMember(t, ns, certificate, func() {
		for _, node := range pool.nodes {
			must(t, "%s\nkubectl uncordon %s", edit(t, drain, "NODE", node), node)
		}
	})
}

// TestUpgradeRightAfterInstallation fails with minReadySeconds, because Kubernetes 1.37 restarts together all pods that
// have not been ready for that long.
func TestUpgradeRightAfterInstallation(t *testing.T) {
	inParallel(t, 3)
	const ns = "early-upgrade"
	namespace(t, ns)
	helm(t, ns, "install etcd "+openChart+" --wait")
	first := pods(t, ns)
	c := connect(t, ns, "", service("etcd-client", ns))
	seen := c.during(t, "the upgrade", func() {
		helm(t, ns, "upgrade etcd "+openChart+" --set config.heartbeat-interval=150,config.election-timeout=1500")
		restarted(t, ns, first)
	})
	seen.noWriteFailed(t)
	seen.atLeast(t, 2, 3)
}
