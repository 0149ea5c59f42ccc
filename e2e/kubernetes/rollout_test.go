//go:build kubernetes

package kubernetes

import (
	"errors"
	"strings"
	"testing"
	"time"
)

// oneDown waits for three members, and then takes etcd-0 down: it loses its volume and is refused.
func oneDown(t *testing.T, ns string) (*client, memberList) {
	t.Helper()
	allReady(t, ns, 3, 3*time.Minute)
	c := connect(t, ns, "", service("etcd-client", ns))
	c.fill(t, 10)
	before := c.voters(t, 3, "", memberList{})
	loseVolume(t, ns, "etcd-0")
	refused(t, ns, "etcd-0", 42, 2*time.Minute)
	return c, before
}

// TestRolloutWithMemberDown shows why the manual has a safe order, and then follows that order.
func TestRolloutWithMemberDown(t *testing.T) {
	inParallel(t, 3)
	const ns = "rollout"
	operations := read(t, operationsPage)
	namespace(t, ns)
	applyBase(t, ns, "")
	c, before := oneDown(t, ns)

	const gate = `kubectl get --raw /metrics | grep '^kubernetes_feature_enabled{name="MaxUnavailableStatefulSet"' || true`
	if strings.HasSuffix(must(t, gate), " 1") {
		t.Log("the feature gate MaxUnavailableStatefulSet is on, so this Kubernetes holds the rollout back")
	} else {
		healthy := pods(t, ns)["etcd-2"]
		must(t, "kubectl -n %s rollout restart statefulset/etcd", ns)
		eventually(t, time.Minute, "a plain rollout has stopped a second member", func() error {
			if pods(t, ns)["etcd-2"].Metadata.UID == healthy.Metadata.UID {
				return errors.New("etcd-2 still runs, so the manual's warning is out of date")
			}
			return nil
		})
		// The rollout ends at etcd-0.
		eventually(t, 4*time.Minute, "etcd-1 and etcd-2 are back", func() error {
			got := must(t, "kubectl -n %s get statefulset etcd -o jsonpath='{.status.updatedReplicas} {.status.readyReplicas}'", ns)
			if got != "3 2" {
				return errors.New("updated and ready pods: " + got)
			}
			return nil
		})
	}

	c.during(t, "the safe order", func() {
		resume := edit(t, inNamespace(ns, operations.block(t, "resume-rollout")), "NUMBER", "0")
		zsh.refuses(t, ns, resume, failureWord)
		operations.runIn(t, ns, "hold-rollout")
		applyBase(t, ns, "components: [../components/heal]\n"+
			"configMapGenerator:\n- {name: etcd, behavior: merge, literals: [replace-after=5s]}\n")
		bash.succeeds(t, resume)
		rolledOut(t, ns)
		c.voters(t, 3, "etcd-0", before)
	}).atLeast(t, 2, 2)
}

// TestChartRolloutWithMemberDown: the chart refuses the upgrade, and the safe order gets it through.
func TestChartRolloutWithMemberDown(t *testing.T) {
	inParallel(t, 3)
	t.Run("Helm 3", chartRolloutWithMemberDown)
	t.Run("Helm 4", func(t *testing.T) {
		useHelm4(t)
		chartRolloutWithMemberDown(t)
	})
}

func chartRolloutWithMemberDown(t *testing.T) {
	const ns = "chart-rollout"
	namespace(t, ns)
	helm(t, ns, "install etcd "+openChart)
	c, before := oneDown(t, ns)
	healthy := pods(t, ns)
	const upgrade = "upgrade etcd deploy/helm --reuse-values " + healQuickly

	c.during(t, "the safe order", func() {
		if _, err := sh(t, "helm -n "+ns+" "+upgrade); err == nil || !strings.Contains(err.Error(), "OnDelete") {
			t.Fatalf("the upgrade is not refused with the safe order: %v", err)
		}
		helm(t, ns, upgrade+",updateStrategy.type=OnDelete")
		must(t, "kubectl -n %s delete pod etcd-0", ns)
		c.voters(t, 3, "etcd-0", before)
		allReady(t, ns, 3, 2*time.Minute)
		untouched(t, ns, healthy, "etcd-1", "etcd-2")
		helm(t, ns, upgrade+",updateStrategy.type=RollingUpdate")
		rolledOut(t, ns)
	}).atLeast(t, 2, 2)
	restarted(t, ns, healthy)
}
