//go:build kubernetes

package kubernetes

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// writeProductionValues copies the chart's example to production.yaml, and edits it as the README says for a
// cluster without the Prometheus Operator. It also removes the pauses of a rollout.
func writeProductionValues(t *testing.T, s3Endpoint string) {
	t.Helper()
	values := must(t, "cat deploy/helm/examples/production.yaml")
	values = edit(t, values, "PUBLIC-KEY", must(t, "age-keygen -y etcd-secrets/key.txt"))
	values = edit(t, values, "region: .*", "region: us-east-1\n    endpoint: "+s3Endpoint)
	values = edit(t, values, "(?s)\npodMonitor:.*", "")
	values = edit(t, values, "readinessInitialDelaySeconds: 30", "minReadySeconds: 0")
	must(t, "cat >production.yaml <<'END'\n%s\nEND", values)
	t.Cleanup(func() { must(t, "rm production.yaml") })
}

// TestMoveToTLS takes the quick start's data to the production values, and then starts over.
func TestMoveToTLS(t *testing.T) {
	inManualNamespace(t)
	const ns = "etcd"
	install := read(t, "docs/install-kubernetes.md")
	readme := read(t, "deploy/helm/README.md")
	names := strings.NewReplacer("=NAMESPACE", "="+ns, "=STATEFULSET", "=etcd", "=HELM-RELEASE", "=etcd")
	s3 := startS3(t)
	forget(t, ns)
	install.run(t, "helm")
	install.run(t, "greeting")
	before := members(t, ns, "etcd-0")

	createProductionSecrets(t, readme)
	writeProductionValues(t, s3.EndpointURL().String())
	save := read(t, recoveryPage).block(t, "run-job") + "\n" + names.Replace(readme.block(t, "move-save"))
	zsh.refuses(t, ns, save, failureWord) // There is no CronJob yet.
	zsh.succeeds(t, readme.block(t, "move-prepare"))
	const uninstallAnotherRelease = "helm() { true; }\n"
	zsh.refuses(t, ns, uninstallAnotherRelease+save, "must be deleted before its PVCs")
	snapshot := snapshotName(t, zsh.succeeds(t, save))
	zsh.succeeds(t, readme.block(t, "move-install"))
	assert.Contains(t, zsh.succeeds(t, readme.block(t, "move-check")), snapshot)

	c := connectToProduction(t)
	greeting, err := c.Get(t.Context(), "greeting")
	require.NoError(t, err)
	require.Len(t, greeting.Kvs, 1)
	assert.Equal(t, "hello", string(greeting.Kvs[0].Value))
	assert.NotEqual(t, before.Header.ClusterID, greeting.Header.ClusterId)
	closed(t)

	zsh.succeeds(t, names.Replace(readme.block(t, "start-over")))
	assert.Empty(t, must(t, "kubectl -n %s get statefulset,pvc -o name", ns))
}
