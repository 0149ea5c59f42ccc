//go:build kubernetes

package kubernetes

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// writeProductionValues copies the chart's example to production.yaml, and edits it as "Move to TLS" says, for a
// cluster without the Prometheus Operator. It also removes the readiness delay.
func writeProductionValues(t *testing.T, s3Endpoint string) {
	t.Helper()
	values := must(t, "cat deploy/helm/examples/production.yaml")
	values = edit(t, values, "PUBLIC-KEY", must(t, "age-keygen -y etcd-secrets/key.txt"))
	values = edit(t, values, "region: .*", "region: us-east-1\n    endpoint: "+s3Endpoint)
	values = edit(t, values, "(?s)\npodMonitor:.*", "")
	values = edit(t, values, "# restoreSnapshot:", "restoreSnapshot:")
	values += "\nreadinessInitialDelaySeconds: 0\nminReadySeconds: 0"
	must(t, "cat >production.yaml <<'END'\n%s\nEND", values)
	t.Cleanup(func() { must(t, "rm production.yaml") })
}

// quickStart installs the chart in the namespace etcd, writes the greeting, and returns the members.
func quickStart(t *testing.T) memberList {
	t.Helper()
	install := read(t, "docs/install-kubernetes.md")
	forget(t, "etcd")
	install.run(t, "helm")
	install.run(t, "greeting")
	return members(t, "etcd", "etcd-0")
}

// withQuickStartNames fills in the placeholders of a block.
func withQuickStartNames(commands string) string {
	return strings.NewReplacer("=NAMESPACE", "=etcd", "=STATEFULSET", "=etcd", "=HELM-RELEASE", "=etcd").Replace(commands)
}

// tempFile writes a file, and returns its path.
func tempFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// TestMoveToTLS follows "Authentication" and "Move to TLS" after the quick start, changes the password, and starts over.
func TestMoveToTLS(t *testing.T) {
	inManualNamespace(t)
	const ns, password, newPassword = "etcd", "first-password", "second-password"
	readme := read(t, "deploy/helm/README.md")
	before := quickStart(t)

	createSecret := readme.code(t, "Authentication", "kubectl -n etcd create secret")
	zsh.succeeds(t, edit(t, createSecret, "FILE", tempFile(t, password+"\n")))
	helm(t, ns, "upgrade etcd deploy/helm --wait -f deploy/helm/examples/namespace.yaml -f "+
		tempFile(t, readme.snippet(t, "auth-values"))+noDelay)
	needsUser(t, ns, "etcd-0")
	asRoot := readme.code(t, "Authentication", "--user")
	etcdctl(t, ns, "etcd-0", edit(t, asRoot, "PASSWORD", password)+" user list")

	generateProductionKeys(t, readme)
	zsh.succeeds(t, readme.block(t, "move-password"))
	moveToTLS(t, readme, before)
	assert.Equal(t, password, must(t, "cat etcd-secrets/password"))

	changePassword := readme.code(t, "Change or disable authentication", "kubectl -n etcd exec")
	changePassword = edit(t, changePassword, "PASSWORD", password)
	zsh.succeeds(t, edit(t, changePassword, "FILE", tempFile(t, newPassword+"\n")))
	etcdctl(t, ns, "etcd-0", edit(t, asRoot, "PASSWORD", newPassword)+" user list")

	zsh.succeeds(t, withQuickStartNames(readme.block(t, "start-over")))
	assert.Empty(t, must(t, "kubectl -n %s get statefulset,pvc -o name", ns))
}

// TestMoveToTLSWithoutAuthentication moves the unchanged quick start, and cleans up after the release is uninstalled.
func TestMoveToTLSWithoutAuthentication(t *testing.T) {
	inManualNamespace(t)
	readme := read(t, "deploy/helm/README.md")
	before := quickStart(t)
	generateProductionKeys(t, readme)
	moveToTLS(t, readme, before)

	must(t, "helm uninstall etcd --namespace etcd --wait")
	zsh.succeeds(t, withQuickStartNames(read(t, "docs/install-kubernetes.md").block(t, "clean-up")))
	assert.Empty(t, must(t, "kubectl get namespace etcd --ignore-not-found -o name"))
	must(t, "kubectl create namespace etcd") // The test's own cleanup deletes it.
}

// moveToTLS takes the quick start's data to the production values, with the keys in etcd-secrets. It then logs in with
// the password from that directory.
func moveToTLS(t *testing.T, readme *page, before memberList) {
	t.Helper()
	const ns = "etcd"
	s3 := startS3(t)
	zsh.succeeds(t, readme.block(t, "production-secrets")) // The shell continues after a Secret that already exists.
	writeProductionValues(t, s3.EndpointURL().String())
	save := withQuickStartNames(readme.block(t, "move-save"))
	zsh.refuses(t, ns, save, failureWord) // There is no CronJob yet.
	zsh.succeeds(t, readme.block(t, "move-prepare"))
	const uninstallAnotherRelease = "helm() { true; }\n"
	zsh.refuses(t, ns, uninstallAnotherRelease+save, "must be deleted before its PVCs")
	snapshot := snapshotName(t, zsh.succeeds(t, save))
	zsh.succeeds(t, readme.block(t, "move-install"))
	o := newOperator(t, &client{ns: ns})
	term := startInTerminal(t, edit(t, readme.block(t, "move-restore"), "NAMESPACE", ns))
	require.Contains(t, term.answer(t, snapshotPrompt, snapshot), snapshot)
	o.confirm(t, term)
	o.awaitFinish(t, term)
	rolledOut(t, ns)

	c := connectToProduction(t)
	greeting, err := c.Get(t.Context(), "greeting")
	require.NoError(t, err)
	require.Len(t, greeting.Kvs, 1)
	assert.Equal(t, "hello", string(greeting.Kvs[0].Value))
	assert.NotEqual(t, before.Header.ClusterID, greeting.Header.ClusterId)
	closed(t)
	must(t, `kubectl -n etcd get secret etcd-jwt -o jsonpath='{.data.key\.pem}' | base64 -d | cmp - etcd-secrets/key.pem`)
}
