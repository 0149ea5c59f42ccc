//go:build kubernetes

package kubernetes

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestOwnStatefulSet adds the lines of docs/add-to-statefulset.md to a StatefulSet that knows nothing of
// etcdinit, in each form that the page has.
func TestOwnStatefulSet(t *testing.T) {
	manual := read(t, "docs/add-to-statefulset.md")
	ports := manual.snippet(t, "The Service", 0)
	flagsOnly := manual.snippet(t, "With flags only", 0)
	heal := manual.snippet(t, "Replace a lost volume", 0)
	flagsHeal := edit(t, heal, `args: \[promote.*\n`, manual.snippet(t, "Replace a lost volume", 1))
	flagsHeal = edit(t, flagsHeal, ` *- \{name: handoff.*\n`, "")
	ownVolumes(t)

	for _, form := range []struct{ ns, boot, heal string }{
		{"own-config-out", manual.snippet(t, "The init container", 0), heal},
		{"own-flags", flagsOnly, flagsHeal},
	} {
		t.Run(form.ns, func(t *testing.T) {
			c := bootOwn(t, form.ns, ports, form.boot)
			log := must(t, "%s -n %s", manual.blocks["The init container"][0], form.ns)
			if !strings.Contains(log, "etcd-0") || strings.Contains(log, `{"level"`) {
				t.Errorf("the log is not readable text that names the member:\n%s", log)
			}
			before := c.voters(t, 3, "", memberList{})
			check := strings.Replace(manual.blocks["The init container"][1], "kubectl", "kubectl -n "+form.ns, 1)
			if list := must(t, "%s", check); strings.Count(list, ", started,") != 3 {
				t.Errorf("the page's check does not list three started members:\n%s", list)
			}
			restartOwn(t, c)

			loseVolume(t, form.ns, "etcd-2")
			refused(t, form.ns, "etcd-2", 42, 2*time.Minute)
			applyOwn(t, form.ns, ports, form.boot, form.heal, ownQuickReplace)
			deletePods(t, form.ns, "etcd-2") // A rollout does not replace a pod that is not ready.
			after := c.voters(t, 3, "etcd-2", before)
			if after.Header.ClusterID != before.Header.ClusterID {
				t.Errorf("cluster %x, want %x", after.Header.ClusterID, before.Header.ClusterID)
			}
			// The members that already vote get the sidecar, too.
			must(t, "kubectl -n %s rollout status statefulset/etcd --timeout=5m", form.ns)
			allReady(t, form.ns, 3, 2*time.Minute)
			connect(t, form.ns, "", service("etcd-2.etcd", form.ns)).inherit(c).verify(t)
		})
	}

	t.Run("two users", func(t *testing.T) {
		c := bootOwn(t, "own-users", ports, edit(t, flagsOnly, `runAsUser: 1001`, "runAsUser: 65532"))
		restartOwn(t, c)
	})
}

// ownQuickReplace shortens the five minutes before a replacement.
const ownQuickReplace = `apiVersion: apps/v1
kind: StatefulSet
metadata: {name: etcd}
spec:
  template:
    spec:
      initContainers:
      - name: etcdinit
        env:
        - {name: ETCDINIT_REPLACE_AFTER, value: 5s}
`

// inherit makes a client expect the writes of another one.
func (c *client) inherit(other *client) *client {
	c.written = other.written
	return c
}

// edit replaces what a pattern matches, and fails if that is nothing.
func edit(t *testing.T, text, pattern, by string) string {
	t.Helper()
	re := regexp.MustCompile(pattern)
	if !re.MatchString(text) {
		t.Fatalf("no %s in:\n%s", pattern, text)
	}
	return re.ReplaceAllLiteralString(text, by)
}

// ownVolumes offers local volumes that belong to root. Unlike a hostPath, they get the pod's fsGroup from
// the kubelet.
func ownVolumes(t *testing.T) {
	t.Helper()
	dir, _ := work(t)
	must(t, `for i in $(seq 12); do
mkdir -p -m 0755 %[1]s/pv/own-$i
cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: pv-own-$i}
spec:
  capacity: {storage: 1Gi}
  storageClassName: own
  accessModes: [ReadWriteOnce]
  local: {path: %[1]s/pv/own-$i}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node1]}]}]}
END
done | kubectl apply -f -`, dir)
}

// applyOwn applies testdata/own.yaml with these patches. Where a patch has a comment for etcd's other
// arguments, it gets those of that file.
func applyOwn(t *testing.T, ns string, patches ...string) {
	t.Helper()
	plain, err := os.ReadFile("testdata/own.yaml")
	if err != nil {
		t.Fatal(err)
	}
	arguments := strings.Join(regexp.MustCompile(`(?m)^ *- --.*\n`).FindAllString(string(plain), -1), "")
	version := must(t, `sed -n 's/^appVersion: //p' deploy/helm/Chart.yaml`)
	text := fmt.Sprintf("namespace: %s\nresources: [own.yaml]\nimages: [{name: gcr.io/etcd-development/etcd, newTag: v%s}]\npatches:\n",
		ns, version)
	for _, patch := range patches {
		text += fmt.Sprintf("- patch: %q\n", strings.ReplaceAll(patch, "        # etcd's other arguments\n", arguments))
	}
	dir := kustomization(t, ns, text)
	_, source := work(t)
	if err := os.WriteFile(filepath.Join(source, dir, "own.yaml"), plain, 0o600); err != nil {
		t.Fatal(err)
	}
	must(t, "kubectl apply -k %s", dir)
}

// bootOwn starts a new cluster, checks that its members come from the SRV records, and writes some keys.
func bootOwn(t *testing.T, ns string, patches ...string) *client {
	t.Helper()
	must(t, `kubectl create namespace %[1]s && kubectl label namespace %[1]s etcdinit-e2e=yes`, ns)
	forget(t, ns)
	applyOwn(t, ns, patches...)
	// The readiness probe also shows that --listen-metrics-urls has reached etcd.
	allReady(t, ns, 3, 3*time.Minute)
	c := connect(t, ns, "", service("etcd-0.etcd", ns), service("etcd-1.etcd", ns))
	for i, m := range c.voters(t, 3, "", memberList{}).Members {
		name := fmt.Sprintf("etcd-%d", i)
		want := []string{"http://" + name + ".etcd." + ns + ".svc.cluster.local:2380"}
		if m.Name != name || !slices.Equal(m.PeerURLs, want) {
			t.Errorf("member %s has the peer URLs %v, want %s with %v", m.Name, m.PeerURLs, name, want)
		}
	}
	c.fill(t, 10)
	return c
}

// restartOwn replaces all pods at once. They must get new addresses, and keep their data.
func restartOwn(t *testing.T, c *client) {
	t.Helper()
	before := pods(t, c.ns)
	deletePods(t, c.ns, "etcd-0", "etcd-1", "etcd-2")
	for name, p := range allReady(t, c.ns, 3, 3*time.Minute) {
		if p.Status.PodIP == before[name].Status.PodIP {
			t.Errorf("%s has the address %s as before, want another", name, p.Status.PodIP)
		}
	}
	c.verify(t)
	c.fill(t, 10)
}
