//go:build kubernetes

package kubernetes

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/certtest"
)

// TestChartRejectsTLSChange enables TLS on a running release, and undoes a change that has bypassed the check.
func TestChartRejectsTLSChange(t *testing.T) {
	inParallel(t, 3)
	const (
		ns      = "tls-change"
		upgrade = "upgrade etcd deploy/helm --reuse-values "
		withTLS = "--set tls.enabled=true,tls.existingSecret=etcd-tls"
	)
	namespace(t, ns)
	rendered := helm(t, ns, "template etcd deploy/helm --kube-version 1.34.0 --set tls.enabled=true,tls.issuerRef.name=etcd")
	certificate, _ := splitCertificate(t, rendered)
	certificate.createSecret(t, ns, certtest.NewCA(t, "etcd CA"))
	helm(t, ns, "install etcd "+openChart)
	rolledOut(t, ns)
	before := pods(t, ns)

	_, err := sh(t, "helm -n "+ns+" "+upgrade+withTLS)
	require.ErrorContains(t, err, `follow "Move to TLS"`)
	assert.Equal(t, "1", helm(t, ns, "history etcd -o json | jq length"))
	untouched(t, ns, before, "etcd-0", "etcd-1", "etcd-2")

	helm(t, ns, upgrade+withTLS+",updateStrategy.type=OnDelete")
	deletePods(t, ns, "etcd-2")
	refused(t, ns, "etcd-2", 20, 3*time.Minute)
	helm(t, ns, upgrade+"--set tls.enabled=false,tls.existingSecret=,updateStrategy.type=RollingUpdate")
	deletePods(t, ns, "etcd-2")
	rolledOut(t, ns)
	untouched(t, ns, before, "etcd-0", "etcd-1")
}

// TestChartRejectsForgottenValues upgrades a release that has TLS and backups without its values.
func TestChartRejectsForgottenValues(t *testing.T) {
	inParallel(t, 2)
	const ns = "forgotten-values"
	namespace(t, ns)
	rendered := helm(t, ns, "template etcd deploy/helm --kube-version 1.34.0 --set tls.enabled=true,tls.issuerRef.name=etcd")
	certificate, _ := splitCertificate(t, rendered)
	certificate.createSecret(t, ns, certtest.NewCA(t, "etcd CA"))
	sharedClaim(t, ns, "backups")
	helm(t, ns, "install etcd deploy/helm --wait --set members=2,tls.enabled=true,tls.existingSecret=etcd-tls"+
		" --set backup.enabled=true,backup.suspend=true,backup.existingClaim=backups,backup.allowEmpty=true")

	_, err := sh(t, "helm -n "+ns+" upgrade etcd deploy/helm --set resources.limits.memory=4Gi")
	require.ErrorContains(t, err, "Pass the release's values file")
	must(t, "kubectl -n %s get cronjob etcd-backup", ns)
}

// TestTLSComponentStopsAtFirstPod adds components/tls to a running cluster, with a DNS cache as in real clusters.
func TestTLSComponentStopsAtFirstPod(t *testing.T) {
	const ns = "tls-component"
	withDNSCache(t, dnsCacheTime)
	namespace(t, ns)
	applyBase(t, ns, "")
	before := allReady(t, ns, 3, 4*time.Minute)
	dir := kustomization(t, ns+"-changed", "namespace: "+ns+"\nresources: [../base]\ncomponents: [../components/tls]\n"+
		"transformers: [../parameters]\n")
	certificate, manifests := splitCertificate(t, must(t, "kubectl kustomize %s", dir))
	certificate.createSecret(t, ns, certtest.NewCA(t, "etcd CA"))

	must(t, "kubectl apply -f - <<'END'\n%s\nEND", manifests)
	assert.Contains(t, refused(t, ns, "etcd-2", 20, 3*time.Minute), "peer-scheme")
	eventually(t, time.Minute, "the other members accept a write", func() error {
		_, err := sh(t, "kubectl -n "+ns+" exec etcd-0 -c etcd -- etcdctl put during rollout")
		return err
	})
	untouched(t, ns, before, "etcd-0", "etcd-1")

	applyBase(t, ns, "")
	deletePods(t, ns, "etcd-2")
	rolledOut(t, ns)
	untouched(t, ns, before, "etcd-0", "etcd-1")
	assert.Equal(t, "rollout", etcdctl(t, ns, "etcd-2", "get during --print-value-only"))
}

// TestChartRollbackOfServiceAccount checks that pods can still be created after a rollback has deleted their account.
func TestChartRollbackOfServiceAccount(t *testing.T) {
	t.Parallel()
	for name, ns := range map[string]string{"Helm3": "account-helm-3", "Helm4": "account-helm-4"} {
		t.Run(name, func(t *testing.T) {
			inParallel(t, 1)
			if name == "Helm4" {
				useHelm4(t)
			}
			namespace(t, ns)
			helm(t, ns, "install etcd "+openChart+" --wait --set members=1,defrag.enabled=true")
			first := pods(t, ns)
			helm(t, ns, "upgrade etcd deploy/helm --reuse-values --set serviceAccount.create=true")
			restarted(t, ns, first)
			const account = "kubectl -n %s get pod etcd-0 -o jsonpath='{.spec.serviceAccountName}'"
			require.Equal(t, "etcd", must(t, account, ns))

			helm(t, ns, "rollback etcd 1")
			deletePods(t, ns, "etcd-0")
			allReady(t, ns, 1, 3*time.Minute)
			assert.Equal(t, "default", must(t, account, ns))
			assert.NotEmpty(t, defragNow(t, ns))
		})
	}
}
