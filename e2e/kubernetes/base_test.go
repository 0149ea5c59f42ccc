//go:build kubernetes

package kubernetes

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestBase follows one cluster from deploy/kubernetes/overlays/secret through its life, with the commands
// of the manual.
func TestBase(t *testing.T) {
	install, readme := read(t, installPage), read(t, "deploy/kubernetes/README.md")
	troubleshooting := read(t, troubleshootingPage)
	installation := startManualInstallation(t)
	step := func(name string, f func(t *testing.T)) {
		if !t.Run(name, f) {
			t.FailNow()
		}
	}
	var cluster memberList

	step("installation", func(t *testing.T) {
		installation.createTLSSecret(t)
		install.run(t, "kustomize")
		allReady(t, "etcd", 3, 2*time.Minute)
		if out := install.run(t, "greeting"); !strings.Contains(out, "hello") {
			t.Fatalf("the key is not there: %s", out)
		}
		cluster = members(t, "etcd", "etcd-0")
		for _, m := range cluster.Members {
			want := fmt.Sprintf("https://%s.etcd.etcd.svc.cluster.local:", m.Name)
			if len(m.PeerURLs) != 1 || m.PeerURLs[0] != want+"2380" || len(m.ClientURLs) != 1 || m.ClientURLs[0] != want+"2379" {
				t.Errorf("member %s advertises %v and %v, want %s2380 and %s2379", m.Name, m.PeerURLs, m.ClientURLs, want, want)
			}
		}
		troubleshooting.run(t, "refusals")
		if out := troubleshooting.run(t, "waiting-log"); !strings.Contains(out, "etcd-0") {
			t.Errorf("the log does not name the member: %s", out)
		}
	})

	// same checks that this is still the cluster from the beginning, with its data.
	same := func(t *testing.T, through string) {
		t.Helper()
		if now := members(t, "etcd", through); now.Header.ClusterID != cluster.Header.ClusterID || len(now.Members) != 3 {
			t.Errorf("cluster %x with %d members, want %x with 3", now.Header.ClusterID, len(now.Members), cluster.Header.ClusterID)
		}
		for name := range pods(t, "etcd") {
			if got := etcdctl(t, "etcd", name, "get greeting --print-value-only"); got != "hello" {
				t.Errorf("%s: the key is %q, want hello", name, got)
			}
		}
	}

	step("one pod deleted", func(t *testing.T) {
		before := pods(t, "etcd")["etcd-1"]
		must(t, "kubectl -n etcd delete pod etcd-1")
		after := allReady(t, "etcd", 3, 2*time.Minute)["etcd-1"]
		if after.Status.PodIP == before.Status.PodIP || after.Metadata.UID == before.Metadata.UID {
			t.Errorf("etcd-1 has the address %s as before, want another", after.Status.PodIP)
		}
		same(t, "etcd-1")
	})

	// All pods come back at the same time, with addresses that others had, while DNS still
	// returns the old ones.
	step("all pods deleted under a DNS cache", func(t *testing.T) {
		withDNSCache(t, dnsCacheTime)
		control(t, "family", "4", "8")
		t.Cleanup(func() { control(t, "family", "4") })
		held := map[string]string{}
		reused := false
		for round := 1; round <= 5 && !reused; round++ {
			for name, p := range pods(t, "etcd") {
				held[p.Status.PodIP] = name
			}
			must(t, "kubectl -n etcd delete pods --all --wait=false")
			eventually(t, 40*time.Second, "every pod is a new one", func() error {
				for name, p := range pods(t, "etcd") {
					if p.Metadata.DeletionTimestamp != nil || p.Status.PodIP == "" {
						return fmt.Errorf("%s is not", name)
					}
				}
				return nil
			})
			for name, p := range allReady(t, "etcd", 3, 3*time.Minute) {
				if was, ok := held[p.Status.PodIP]; ok && was != name {
					t.Logf("round %d: %s has the address %s, which was %s's", round, name, p.Status.PodIP, was)
					reused = true
				}
			}
			same(t, "etcd-0")
		}
		if !reused {
			t.Error("no address was used again by another member: the test did not test anything")
		}
	})

	step("configuration changed", func(t *testing.T) {
		before := pods(t, "etcd")
		dir := kustomization(t, "changed", "namespace: etcd\nresources: [../overlays/secret]\ntransformers: [../parameters]\n"+
			"configMapGenerator:\n- {name: etcd, behavior: merge, files: [etcd.yaml]}\n")
		must(t, "{ cat %s; echo 'heartbeat-interval: 150'; echo 'election-timeout: 1500'; } > %s/etcd.yaml",
			"deploy/kubernetes/overlays/secret/etcd.yaml", dir)
		must(t, "kubectl apply -k %s", dir)
		lowest := 3
		eventually(t, 3*time.Minute, "every member has restarted", func() error {
			now, ready, old := pods(t, "etcd"), 0, 0
			for name, p := range now {
				if p.ready() {
					ready++
				}
				if p.Metadata.UID == before[name].Metadata.UID {
					old++
				}
			}
			lowest = min(lowest, ready)
			if old != 0 || ready != 3 || len(now) != 3 {
				return fmt.Errorf("%d old pods, %d ready", old, ready)
			}
			return nil
		})
		if lowest < 2 {
			t.Errorf("at worst %d members were ready, want 2", lowest)
		}
		same(t, "etcd-2")
		if out := must(t, "kubectl -n etcd logs etcd-0 -c etcd"); !strings.Contains(out, "150ms") && !strings.Contains(out,
			`"heartbeat-interval":"150`) {
			t.Error("etcd does not run with the changed heartbeat interval")
		}
	})

	step("scaled to five", func(t *testing.T) {
		shrink := func() {
			must(t, "kubectl -n etcd wait --for=delete pod/etcd-3 pod/etcd-4 --timeout=1m && kubectl -n etcd delete pvc data-etcd-3 data-etcd-4")
			must(t, "kubectl -n etcd rollout status statefulset/etcd --timeout=3m")
			allReady(t, "etcd", 3, 2*time.Minute)
			same(t, "etcd-0")
		}
		// Only the replicas: more records than members. No pod is seeded.
		must(t, "kubectl -n etcd scale statefulset etcd --replicas=5")
		for _, name := range []string{"etcd-3", "etcd-4"} {
			var status int
			var message string
			eventually(t, time.Minute, name+" refuses", func() error {
				if status, message = pods(t, "etcd")[name].refusal(); status < 0 {
					return fmt.Errorf("it has not")
				}
				return nil
			})
			if status != 40 && status != 42 || !strings.Contains(message, "but --size is 3") {
				t.Errorf("%s ended with %d, want a refusal of more records than members: %s", name, status, message)
			}
		}
		must(t, "kubectl -n etcd scale statefulset etcd --replicas=3")
		shrink()

		// The replicas and the members, as a kustomization does it.
		applyOverlay(t, "etcd", "components: [../components/members-5]\n")
		for _, name := range []string{"etcd-3", "etcd-4"} {
			message := refused(t, "etcd", name, 42, 2*time.Minute)
			if !strings.Contains(message, "--if-running=join") {
				t.Errorf("%s: the message does not say how to add a member: %s", name, message)
			}
		}
		must(t, "kubectl -n etcd delete pod etcd-0")
		eventually(t, 2*time.Minute, "an old member restarts beside the new ones", func() error {
			if p := pods(t, "etcd")["etcd-0"]; !p.ready() {
				return fmt.Errorf("%+v", p.Status)
			}
			return nil
		})
		// It warns, unless it was faster than its own record.
		out := must(t, "kubectl -n etcd logs etcd-0 -c etcdinit")
		if !strings.Contains(out, "lists 3 members, and discovery has 5") && !strings.Contains(out, "but --size is 5") {
			t.Errorf("the old member does not tell of the new ones: %s", out)
		}
		applyOverlay(t, "etcd", "")
		shrink()
	})

	step("node crash", func(t *testing.T) {
		before := pods(t, "etcd")
		control(t, "crash")
		control(t, "boot")
		eventually(t, 3*time.Minute, "every member is back", func() error {
			for name, p := range pods(t, "etcd") {
				was := before[name]
				if !p.ready() ||
					p.Metadata.UID == was.Metadata.UID && p.Status.ContainerStatuses[0].RestartCount == was.Status.ContainerStatuses[0].RestartCount {
					return fmt.Errorf("%s: %+v", name, p.Status)
				}
			}
			return nil
		})
		same(t, "etcd-1")
	})

	step("one volume lost", func(t *testing.T) {
		must(t, "kubectl -n etcd delete pvc data-etcd-2 --wait=false && kubectl -n etcd delete pod etcd-2")
		message := refused(t, "etcd", "etcd-2", 42, 2*time.Minute)
		for _, want := range []string{"cluster-runs", "--if-running=replace"} {
			if !strings.Contains(message, want) {
				t.Errorf("the message does not say %q: %s", want, message)
			}
		}
		// The first refusal becomes lastState only when the kubelet restarts the container.
		eventually(t, time.Minute, "the page's command shows the refusal", func() error {
			if out := troubleshooting.run(t, "refusals"); !strings.Contains(out, "etcd-2\t42\t") {
				return fmt.Errorf("it prints %q", out)
			}
			return nil
		})
		// The others keep serving.
		etcdctl(t, "etcd", "etcd-0", "put meanwhile written")
		o := newOperator(t, &client{ns: "etcd"})
		term := startInTerminal(t, o.replaceCommand(t, 2))
		o.confirm(t, term)
		term.exits(t, 0)
		allReady(t, "etcd", 3, 2*time.Minute)
		same(t, "etcd-2")
		if got := etcdctl(t, "etcd", "etcd-2", "get meanwhile --print-value-only --consistency=s"); got != "written" {
			t.Errorf("etcd-2 does not have what was written meanwhile: %q", got)
		}
		for _, m := range members(t, "etcd", "etcd-0").Members {
			if m.IsLearner {
				t.Errorf("%s is still a learner", m.Name)
			}
		}
	})

	step("every command has run", func(t *testing.T) {
		install.elsewhere("image")                  // e2e/docker/run.sh
		install.elsewhere("load")                   // kind.sh
		install.elsewhere("helm")                   // TestHelm
		install.elsewhere("certificates", "secret") // createTLSSecret
		install.elsewhere("without-backups")        // TestStartWithoutBackups
		readme.elsewhere("combined-image")          // e2e/docker/run.sh
		readme.elsewhere("backup-secret")           // TestDrillKustomize
		readme.elsewhere("certificate-names")       // TestTLS
		install.runIn(t, "etcd", "clean-up")
		install.complete(t)
		reclaim(t)
		must(t, "rm -r etcd-secrets")
		installation.createNamedTLSSecret(t)
		readme.run(t, "named-members")
		allReady(t, "etcd", 3, 2*time.Minute)
		readme.complete(t)
	})
}
