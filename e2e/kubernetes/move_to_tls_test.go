//go:build kubernetes

package kubernetes

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// tempFile writes a file, and returns its path.
func tempFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// TestMoveToTLS follows "Authentication" and "Move to TLS" on a release without TLS. It then changes the password,
// starts over, and cleans up.
func TestMoveToTLS(t *testing.T) {
	inParallel(t, 3)
	const ns, password, newPassword = "move-to-tls", "first-password", "second-password"
	i := newInstallation(t, ns)
	install, readme := read(t, installPage), read(t, "deploy/helm/README.md")
	values := " -f deploy/helm/examples/namespace.yaml"
	helm(t, ns, "install etcd deploy/helm --create-namespace"+values)
	i.paste(t, install.block(t, "greeting"))
	save := i.adapt(readme.block(t, "move-save"))
	zsh.refuses(t, ns, save, failureWord) // There is no CronJob yet.

	i.writeSecret(t, "password", password)
	i.paste(t, readme.code(t, "Authentication", "kubectl -n etcd create secret"))
	s3 := startS3(t)
	values += " -f " + tempFile(t, readme.snippet(t, "auth-values")) + " " + withS3(t, ns, s3)
	waitForRestore := " --set " + manualRestoreValue(t)
	helm(t, ns, "upgrade etcd deploy/helm --wait --timeout 7m"+values+waitForRestore)
	needsUser(t, ns, "etcd-0")
	assert.Contains(t, i.asRoot(t, "etcdctl user list"), "root")

	i.createTLSSecret(t)
	const uninstallAnotherRelease = "helm() { true; }\n"
	zsh.refuses(t, ns, uninstallAnotherRelease+save, "must be deleted before its PVCs")
	saved := snapshot{name: snapshotName(t, zsh.succeeds(t, save))}
	values += " -f " + tempFile(t, readme.code(t, "Move to TLS", "tls:"))
	i.paste(t, edit(t, readme.code(t, "Move to TLS", "helm install"), " -f FILE", values+waitForRestore))
	o := newOperator(t, &client{ns: ns})
	term := o.startRestore(t, saved)
	o.confirm(t, term)
	o.awaitFinish(t, term)
	rolledOut(t, ns)
	assert.Equal(t, "hello", i.asRoot(t, "etcdctl get greeting --print-value-only"))
	assert.NotContains(t, i.asRoot(t, "etcdctl member list"), "http://")
	closedIn(t, ns)

	i.writeSecret(t, "new-password", newPassword)
	i.asRoot(t, readme.block(t, "change-password"))
	assert.NotEmpty(t, snapshotName(t, zsh.succeeds(t, i.adapt(readme.block(t, "store-password")))))
	assert.Equal(t, password, must(t, "cat %s/etcd-secrets/password.old*", i.dir))
	assert.Contains(t, i.asRoot(t, "etcdctl user list"), "root")

	i.paste(t, readme.block(t, "start-over"))
	assert.Empty(t, must(t, "kubectl -n %s get statefulset,pvc -o name", ns))
	for _, name := range objects(t, s3, "chart/") {
		require.NoError(t, s3.RemoveObject(t.Context(), s3Bucket, name, minio.RemoveObjectOptions{}))
	}
	helm(t, ns, "install etcd deploy/helm --timeout 7m"+values)
	allReady(t, ns, 3, 4*time.Minute)
	assert.Empty(t, i.asRoot(t, "etcdctl get greeting"))

	helm(t, ns, "uninstall etcd --wait")
	zsh.succeeds(t, inNamespace(ns, install.block(t, "clean-up")))
	assert.Empty(t, must(t, "kubectl get namespace %s --ignore-not-found -o name", ns))
	must(t, "kubectl create namespace %s", ns) // The test's own cleanup deletes it.
}
