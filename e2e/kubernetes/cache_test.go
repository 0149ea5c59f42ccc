//go:build kubernetes

package kubernetes

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

// TestUnderDNSCache has the tests that need the cluster's DNS cache. Beside the longest, the node has room
// for one of the others at a time.
func TestUnderDNSCache(t *testing.T) {
	withDNSCache(t)
	ownVolumes(t)
	var running sync.WaitGroup
	running.Go(func() { t.Run("own life", testOwnLife) })
	t.Run("cloned volumes", testClonedVolumes)
	t.Run("late pod", testLatePod)
	t.Run("own chart", testOwnChart)
	t.Run("rollout", testRollout)
	running.Wait()
}

// testLatePod starts the last pod only when the cache has an answer without it.
func testLatePod(t *testing.T) {
	const ns = "cache-late"
	namespace(t, ns)
	dir := kustomization(t, ns, "namespace: "+ns+"\nresources: [../base]\ntransformers: [../parameters]\n")
	must(t, "kubectl kustomize %s | sed 's/replicas: 3/replicas: 2/' | kubectl apply -f -", dir)
	eventually(t, 2*time.Minute, "discovery has an incomplete answer", func() error {
		_, err := sh(t, "kubectl -n "+ns+" logs etcd-0 -c etcdinit | grep 'of 3 peers'")
		return err
	})
	must(t, "kubectl apply -k %s", dir)
	allReady(t, ns, 3, 4*time.Minute)
	c := connect(t, ns, "", service("etcd-client", ns))
	c.fill(t, 1)
	c.verify(t)
}

// testRollout replaces the pods one by one while DNS still has their old addresses, and while a client writes.
func testRollout(t *testing.T) {
	t.Run("base", func(t *testing.T) {
		const ns = "cache-base"
		namespace(t, ns)
		applyBase(t, ns, "")
		keepsWriting(t, connect(t, ns, "", service("etcd-client", ns)), rolloutRestart)
	})
	t.Run("upgrade of the production example", testProductionUpgrade)
	t.Run("evictions", func(t *testing.T) {
		const ns = "cache-evictions"
		namespace(t, ns)
		helm(t, ns, "install etcd "+openChart)
		keepsWriting(t, connect(t, ns, "", service("etcd-client", ns)), evictAll)
	})
}

// keepsWriting fails if writes stop while replacePods replaces three pods, from the last to the first.
func keepsWriting(t *testing.T, c *client, replacePods func(t *testing.T, ns string)) {
	t.Helper()
	const (
		cacheTime = 30 * time.Second
		// A write that a stopping member has accepted may time out, and so may one during an election.
		maxStall = 5 * time.Second
	)
	ns := c.ns
	first := allReady(t, ns, 3, 4*time.Minute)
	c.fill(t, 10)
	awaitMinReady(t, ns)
	seen := c.during(t, "new pods", func() {
		replacePods(t, ns)
		restarted(t, ns, first)
	})
	seen.keptQuorum(t)
	if seen.stall > maxStall {
		t.Errorf("writes have stopped for %s", seen.stall)
	}

	// Pods that follow each other too soon do not always stop writes, because the cache may happen to expire.
	now := pods(t, ns)
	for earlier, later := range map[string]string{"etcd-2": "etcd-1", "etcd-1": "etcd-0"} {
		gap := now[later].Metadata.CreationTimestamp.Sub(now[earlier].Metadata.CreationTimestamp)
		t.Logf("%s was replaced %s after %s", later, gap, earlier)
		if gap < cacheTime {
			t.Errorf("%s has stopped while DNS could still have the old address of %s", later, earlier)
		}
	}
}

func rolloutRestart(t *testing.T, ns string) {
	t.Helper()
	must(t, "kubectl -n %s rollout restart statefulset/etcd", ns)
	rolledOut(t, ns)
}

// evictAll evicts each pod as soon as the disruption budget allows it, as a quick drain of their nodes does.
func evictAll(t *testing.T, ns string) {
	t.Helper()
	const evict = `echo '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "%[2]s"}}' |
kubectl create --raw /api/v1/namespaces/%[1]s/pods/%[2]s/eviction -f -`
	for _, name := range []string{"etcd-2", "etcd-1", "etcd-0"} {
		eventually(t, time.Minute, name+" is evicted", func() error {
			_, err := sh(t, fmt.Sprintf(evict, ns, name))
			return err
		})
		allReady(t, ns, 3, 3*time.Minute)
	}
}
