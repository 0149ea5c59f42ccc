//go:build kubernetes

package kubernetes

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// TestUnderDNSCache has the tests that need the cluster's DNS cache. Beside the longest, the node has room
// for one of the others at a time.
func TestUnderDNSCache(t *testing.T) {
	withDNSCache(t, dnsCacheTime)
	ownVolumes(t)
	var running sync.WaitGroup
	running.Go(func() { t.Run("own life", testOwnLife) })
	t.Run("cloned volumes", testClonedVolumes)
	t.Run("late pod", testLatePod)
	t.Run("own chart", testOwnChart)
	t.Run("rollout", testRollout)
	running.Wait()
}

// testLatePod starts the last pod only when the others have stopped waiting for it, so the cache has an answer without it.
func testLatePod(t *testing.T) {
	const ns = "cache-late"
	namespace(t, ns)
	dir := kustomization(t, ns, "namespace: "+ns+"\nresources: [../base]\ntransformers: [../parameters]\n")
	must(t, "kubectl kustomize %s | sed 's/replicas: 3/replicas: 2/' | kubectl apply -f -", dir)
	eventually(t, 3*time.Minute, "discovery has an incomplete answer", func() error {
		_, err := sh(t, "kubectl -n "+ns+" logs etcd-0 -c etcdinit | grep 'of 3 peers'")
		return err
	})
	assert.Contains(t, logs(t, ns, "etcd-0"), "the pods' DNS records")
	must(t, "kubectl apply -k %s", dir)
	allReady(t, ns, 3, 4*time.Minute)
	c := connect(t, ns, "", service("etcd-client", ns))
	c.fill(t, 1)
	c.verify(t)
}

// testRollout replaces the pods one by one while DNS still has their old addresses, and while a client writes.
func testRollout(t *testing.T) {
	t.Run("upgrade of the production example", testProductionUpgrade)
	for _, members := range []int{3, 5} {
		t.Run(fmt.Sprint(members, " members from kustomize"), func(t *testing.T) {
			ns := fmt.Sprint("cache-plain-", members)
			namespace(t, ns)
			applyBase(t, ns, map[int]string{5: "components: [../components/members-5]\n"}[members])
			keepsWriting(t, connect(t, ns, "", service("etcd-client", ns)), members, restartAndEvict)
		})
		t.Run(fmt.Sprint(members, " members from the chart with TLS"), func(t *testing.T) {
			ns := fmt.Sprint("cache-tls-", members)
			namespace(t, ns)
			config := clientConfig([]string{"https://etcd-client." + ns + ".svc.cluster.local:2379"})
			config.TLS = createSharedCertificate(t, ns)
			helm(t, ns, fmt.Sprintf("install etcd deploy/helm %s,members=%d", sharedCertificateValues, members))
			keepsWriting(t, connectWith(t, ns, config), members, func(t *testing.T, ns string) {
				restartAndEvict(t, ns)
				assert.Contains(t, helm(t, ns, "test etcd"), "Succeeded", "while DNS has the last pod's old address")
			})
		})
	}
}

// keepsWriting fails if writes stop while replacePods replaces all pods.
func keepsWriting(t *testing.T, c *client, members int, replacePods func(t *testing.T, ns string)) {
	t.Helper()
	// A write that a stopping member has accepted may time out, and so may one during an election.
	const maxStall = 5 * time.Second
	first := allReady(t, c.ns, members, 4*time.Minute)
	c.fill(t, 10)
	seen := c.during(t, "new pods", func() {
		replacePods(t, c.ns)
		restarted(t, c.ns, first)
	})
	seen.keptQuorum(t)
	assert.LessOrEqual(t, seen.stall, maxStall, "the longest stall")
}

// restartAndEvict replaces all pods twice in a row.
func restartAndEvict(t *testing.T, ns string) {
	t.Helper()
	before := pods(t, ns)
	must(t, "kubectl -n %s rollout restart statefulset/etcd", ns)
	restarted(t, ns, before)
	before = pods(t, ns)
	evictAll(t, ns)
	restarted(t, ns, before)
}

// evictAll evicts each pod as soon as the disruption budget allows it, as a quick drain of their nodes does.
func evictAll(t testing.TB, ns string) {
	t.Helper()
	server := newAPI(t)
	defer server.kube.CloseIdleConnections()
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(pods(t, ns)))) {
		eventually(t, 3*time.Minute, name+" is evicted", func() error { return server.evict(t.Context(), ns, name) })
	}
}
