//go:build kubernetes

package kubernetes

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// parallel is the page's podManagementPolicy as a patch of its own.
const parallel = ownHead + "  podManagementPolicy: Parallel\n"

// runningCluster is the StatefulSet of testdata/running.yaml, whose owner follows docs/add-to-statefulset.md.
type runningCluster struct {
	*client
	manual ownPage
}

// startRunning boots a cluster without etcdinit, and writes some keys. The patches are part of its manifest.
func startRunning(t *testing.T, ns string, patches ...string) runningCluster {
	t.Helper()
	r := runningCluster{client: &client{ns: ns}, manual: readOwnPage(t)}
	ownVolumes(t)
	namespace(t, ns)
	must(t, "kubectl -n %s create secret generic etcd-root --from-literal=password='%s'", ns, rootPassword)
	r.apply(t, 3, append(patches, parallel)...)
	allReady(t, ns, 3, 3*time.Minute)
	// The client logs in as soon as the cluster asks for that.
	r.client = connect(t, ns, rootPassword, service("etcd-client", ns))
	r.fill(t, 100)
	return r
}

// apply applies the manifest with these blocks of the page, after the changes that the page asks of its reader.
func (r runningCluster) apply(t *testing.T, size int, blocks ...string) {
	t.Helper()
	values := strings.NewReplacer(
		"/data", "/var/run/etcd",
		"port: 2380}", "port: 2380, protocol: TCP}",
		"--size=3", fmt.Sprintf("--size=%d", size),
		otherArguments, indent("- --initial-cluster-token=running\n- --listen-metrics-urls=http://0.0.0.0:8080\n"),
	)
	manifest := edit(t, testdata(t, "running.yaml"), `replicas: 3`, fmt.Sprintf("replicas: %d", size))
	applyPatched(t, r.ns, manifest, values, blocks)
}

// change applies the blocks, and waits until all pods have them and all members vote.
func (r runningCluster) change(t *testing.T, size int, blocks ...string) {
	t.Helper()
	awaitMinReady(t, r.ns)
	r.apply(t, size, blocks...)
	must(t, "kubectl -n %s rollout status statefulset/etcd --timeout=7m", r.ns)
	for name, p := range allReady(t, r.ns, size, 2*time.Minute) {
		if p.Status.QOSClass != "Guaranteed" {
			t.Errorf("%s has the QoS class %s, want Guaranteed", name, p.Status.QOSClass)
		}
		for _, c := range append(p.Status.InitContainerStatuses, p.Status.ContainerStatuses...) {
			if c.RestartCount != 0 {
				t.Errorf("a container of %s was restarted after %+v", name, c.LastState.Terminated)
			}
		}
	}
	r.voters(t, size, "", memberList{})
}

// useFullNames gives each member the full name of its pod, with the page's command.
func (r runningCluster) useFullNames(t *testing.T) {
	t.Helper()
	const section = "If the cluster already runs"
	r.manual.elsewhere(section, 0)
	for _, m := range r.voters(t, 3, "", memberList{}).Members {
		values := strings.NewReplacer("MEMBER-ID", strconv.FormatUint(m.ID, 16), "etcd-0", m.Name, "NAMESPACE", r.ns)
		must(t, "kubectl -n %s exec etcd-0 -c etcd -- %s", r.ns, values.Replace(r.manual.blocks[section][0]))
	}
}

// orphan deletes the StatefulSet but not its pods, with the command in the page's table.
func (r runningCluster) orphan(t *testing.T) {
	t.Helper()
	command := regexp.MustCompile("kubectl delete statefulset[^`]*").FindString(must(t, "cat %s", r.manual.path))
	must(t, "%s -n %s", command, r.ns)
}

// TestOwnLife takes a running cluster through every step of docs/add-to-statefulset.md, while a client writes.
func TestOwnLife(t *testing.T) {
	const ns = "own-life"
	r := startRunning(t, ns)
	manual := r.manual
	// With this much data, a new member copies the database.
	for i := range 8 {
		if _, err := r.Put(t.Context(), fmt.Sprint("large/", i), strings.Repeat("x", 1<<20)); err != nil {
			t.Fatal(err)
		}
	}
	// The owner's StatefulSet has the default podManagementPolicy, with which it could not have booted here.
	r.orphan(t)
	r.apply(t, 3)
	first := r.voters(t, 3, "", memberList{})
	control(t, "dns", "30") // kubeadm's CoreDNS has this cache.
	t.Cleanup(func() { control(t, "dns", "0") })

	r.during(t, "the whole page", func() {
		t.Log("step: the cluster gets the lines")
		r.useFullNames(t)
		r.orphan(t)
		lines := []string{manual.service, manual.boot}
		r.change(t, 3, lines...)
		manual.check(t, ns)
		lines = append(lines, manual.heal, ownQuickReplace)
		r.change(t, 3, lines...)

		t.Log("step: authentication, and a restart without a login")
		etcdctl(t, ns, "etcd-0", fmt.Sprintf("user add 'root:%s'", rootPassword))
		etcdctl(t, ns, "etcd-0", "auth enable")
		needsUser(t, ns, "etcd-0")
		awaitMinReady(t, ns)
		deletePods(t, ns, "etcd-0")
		r.change(t, 3, lines...)
		eventually(t, time.Minute, "the sidecar knows that its member votes", func() error {
			_, err := sh(t, "kubectl -n "+ns+" logs etcd-0 -c promote | grep ' votes$'")
			return err
		})
		lines = append(lines, manual.login)
		r.change(t, 3, lines...)

		t.Log("step: a volume is lost")
		awaitMinReady(t, ns)
		loseVolume(t, ns, "etcd-0")
		r.voters(t, 3, "etcd-0", first)
		r.change(t, 3, lines...)

		t.Log("step: five members")
		r.change(t, 5, lines...)

		t.Log("step: three members")
		manual.kubectl(t, ns, "Grow and shrink", 0)
		r.change(t, 3, lines...)
		manual.kubectl(t, ns, "Grow and shrink", 1)

		t.Log("step: the lines are taken out")
		kept := edit(t, manual.boot, `(?s)      initContainers:.*`, "")
		r.change(t, 3, manual.service, kept, manual.etcdFlags)
	}).keptQuorum(t)

	for name, p := range pods(t, ns) {
		if len(p.Status.InitContainerStatuses) != 0 {
			t.Errorf("%s still has init containers", name)
		}
	}
	if last := r.voters(t, 3, "etcd-0", first); last.Header.ClusterID != first.Header.ClusterID {
		t.Errorf("cluster %x, want %x", last.Header.ClusterID, first.Header.ClusterID)
	}
	manual.complete(t)
}

// TestOwnPreStopHook adds the lines to a cluster whose pods remove their members when they stop.
func TestOwnPreStopHook(t *testing.T) {
	hook := podPatch("containers", container("etcd", `lifecycle:
  preStop:
    exec:
      command:
      - /bin/sh
      - -c
      - etcdctl member list | while IFS=', ' read -r id _ name _; do [ "$name" != "$HOSTNAME" ] || etcdctl member remove "$id"; done
`))
	r := startRunning(t, "own-hook", hook)
	before := r.voters(t, 3, "", memberList{})
	r.during(t, "the last run of the hook", func() {
		r.useFullNames(t)
		r.change(t, 3, r.manual.service, r.manual.boot, r.manual.heal, ownQuickReplace)
	}).keptQuorum(t)
	r.voters(t, 3, "etcd-2", before)
}
