package deploy

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/certtest"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// kubectlFromFiles prints the files that are named after a JSONPath's last field, and the file "pods". A wait succeeds only
// if its condition already holds. Changes are recorded in the file "changes".
const kubectlFromFiles = `#!/bin/bash
field=$(sed -n 's/.*jsonpath={.*[^\\]\.\(.*\)}.*/\1/p' <<<"$*" | tr -d '\\')
case "$*" in
*" wait "*) [[ "$*" == *"}=$(cat "$field") "* ]] ;;
*" get pods -o name") sed 's|^|pod/|; s/ .*//' pods ;;
*" get pods") cat pods ;;
*"{.spec.replicas}") echo 3 ;;
*" get "*) cat "$field" ;;
*) echo "$*" >>changes ;;
esac
`

// pasteWithFiles runs a block of the page on operations against kubectlFromFiles, and returns its changes.
func pasteWithFiles(t *testing.T, label string, files map[string]string) (changes string, err error) {
	t.Helper()
	dir := t.TempDir()
	files["changes"], files["kubectl.sh"] = "", kubectlFromFiles
	writeFiles(t, dir, files)
	block := pagetest.Read(t, "../docs/operations-kubernetes.md").Block(label)
	block = strings.NewReplacer("NAMESPACE", "etcd", "STATEFULSET", "etcd", "NUMBER", "0").Replace(block)
	cmd := exec.CommandContext(t.Context(), "bash", "-c", "install kubectl.sh kubectl; PATH=$PWD:$PATH\n"+block)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	t.Log(string(out))
	return readFile(t, filepath.Join(dir, "changes")), err
}

// A StatefulSet counts a terminating pod as ready and available during its preStop sleep.
func TestRolloutIsNotResumedBesideATerminatingPod(t *testing.T) {
	t.Parallel()
	resume := func(status string) (string, error) {
		pods := "etcd-0 1/1 Running 0 1s\netcd-1 1/1 " + status + " 0 1d\netcd-2 1/1 Running 0 1d\netcd-backup-1 0/1 Terminating 0 1s\n"
		return pasteWithFiles(t, "resume-rollout", map[string]string{"type": "OnDelete", "availableReplicas": "3", "pods": pods})
	}
	changes, err := resume("Running")
	require.NoError(t, err)
	assert.Contains(t, changes, "RollingUpdate")

	changes, err = resume("Terminating")
	require.Error(t, err)
	assert.NotContains(t, changes, "RollingUpdate")
}

// Two of the three ready pods can be those that are leaving.
func TestClaimsAreNotDeletedWhileTheirPodsCountAsReady(t *testing.T) {
	t.Parallel()
	changes, err := pasteWithFiles(t, "delete-claims", map[string]string{"replicas": "3", "readyReplicas": "3"})
	require.NoError(t, err)
	assert.Contains(t, changes, "delete pvc")

	changes, err = pasteWithFiles(t, "delete-claims", map[string]string{"replicas": "5", "readyReplicas": "3"})
	require.Error(t, err)
	assert.Empty(t, changes)
}

// A certificate from openssl can outlast its CA, so its date does not show that it was renewed.
func TestMembersAreNotRestartedWithTheExpiredCAsCertificate(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip(err)
	}
	old, renewed := certtest.NewCA(t, "old CA"), certtest.NewCA(t, "new CA")
	pair, err := tls.X509KeyPair([]byte(old.PEM()), []byte(old.KeyPEM()))
	require.NoError(t, err)
	pair.Leaf.NotAfter = time.Now().Add(-time.Minute)
	der, err := x509.CreateCertificate(rand.Reader, pair.Leaf, pair.Leaf, pair.Leaf.PublicKey, pair.PrivateKey)
	require.NoError(t, err)
	expired := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	restart := func(issuer *certtest.CA) (string, error) {
		cert, _ := issuer.Issue([]string{"localhost"}, nil /* change */)
		return pasteWithFiles(t, "restart-all", map[string]string{
			"ca.crt":  base64.StdEncoding.EncodeToString([]byte(expired + renewed.PEM())),
			"tls.crt": base64.StdEncoding.EncodeToString([]byte(cert)),
			"pods":    "etcd-0\n",
		})
	}
	changes, err := restart(renewed)
	require.NoError(t, err)
	assert.Contains(t, changes, "delete --wait=false pod/etcd-0")

	changes, err = restart(old)
	require.Error(t, err)
	assert.Empty(t, changes)
}

// etcdctl reads only the first word of its input.
func TestChartPageRefusesAPasswordThatEtcdctlWouldCut(t *testing.T) {
	t.Parallel()
	const old = "old\n"
	block := pagetest.Read(t, "helm/README.md").Block("change-password")
	for password, accepted := range map[string]bool{
		"p@ss:'w0rd$\"\n": true, "no-newline": true,
		"the quick brown fox\n": false, "trailing \n": false, "two\nlines\n": false, "tab\tbed\n": false, "no\u00a0break\n": false,
		"windows\r\n": false, "\ufeffbom\n": false, "\n": false,
	} {
		dir := t.TempDir()
		current := filepath.Join(dir, "etcd-secrets", "password")
		writeFiles(t, dir, map[string]string{"etcd-secrets/password": old, "etcd-secrets/new-password": password, "sent": ""})
		paste := func() error {
			cmd := exec.CommandContext(t.Context(), "bash", "-c", "etcdctl() { cat >>sent; }\n"+block)
			cmd.Dir = dir
			return cmd.Run()
		}

		err := paste()
		require.Error(t, paste(), "the second paste of %q", password)

		wantSent, wantCurrent := "", old
		if accepted {
			wantSent, wantCurrent = password, password
		}
		assert.Equal(t, accepted, err == nil, "%q: %v", password, err)
		assert.Equal(t, wantSent, readFile(t, filepath.Join(dir, "sent")))
		assert.Equal(t, wantCurrent, readFile(t, current))
	}
}

// writeFiles writes files to dir, or to its directory etcd-secrets.
func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "etcd-secrets"), 0o700))
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
}
