//go:build kubernetes

package kubernetes

import (
	"crypto/tls"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/pkg/v3/transport"
)

// prepareExample runs the commands at the top of example.yaml. It returns the manifest, and the directory of the certificates.
func prepareExample(t *testing.T, ns string) (example, secrets string) {
	t.Helper()
	example = withSmallRequests(must(t, "cat deploy/kubernetes/example.yaml"))
	commands := regexp.MustCompile(`(?m)^#   (.*)`).FindAllStringSubmatch(example, -1)
	require.Len(t, commands, 2)
	dir := t.TempDir()
	for _, command := range commands {
		must(t, "cd %s\n%s", dir, strings.ReplaceAll(command[1], "NAMESPACE", ns))
	}
	return example, filepath.Join(dir, "etcd-secrets")
}

// exampleClientTLS issues a client's certificate.
func exampleClientTLS(t *testing.T, secrets string) *tls.Config {
	t.Helper()
	must(t, "etcdinit cert client app --dir %s", secrets)
	file := func(name string) string { return filepath.Join(secrets, name) }
	config, err := transport.TLSInfo{CertFile: file("app.crt"), KeyFile: file("app.key"), TrustedCAFile: file("ca.crt")}.ClientConfig()
	require.NoError(t, err)
	return config
}

func connectToExample(t *testing.T, ns string, certificate *tls.Config) *client {
	t.Helper()
	config := clientConfig([]string{"https://etcd." + ns + ".svc.cluster.local:2379"})
	config.TLS = certificate
	return connectWith(t, ns, config)
}

// requestVersion sends a request that both of etcd's ports answer.
func requestVersion(t *testing.T, address string, config *tls.Config) error {
	t.Helper()
	config = config.Clone()
	config.ServerName = "localhost"
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+address+"/version", http.NoBody)
	require.NoError(t, err)
	response, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}).Do(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

// bootExample applies example.yaml with the reader's values, and returns a client.
func bootExample(t *testing.T, ns string, values *strings.Replacer) *client {
	t.Helper()
	example, secrets := prepareExample(t, ns)
	must(t, "kubectl -n %s apply -f - <<'END'\n%s\nEND", ns, values.Replace(example))
	allReady(t, ns, 3, 5*time.Minute)
	return connectToExample(t, ns, exampleClientTLS(t, secrets))
}

// TestExampleManifest boots deploy/kubernetes/example.yaml with the commands of docs/add-to-statefulset.md. Once
// backup-cronjob.yaml is applied, the members wait for a restore if all volumes are lost.
func TestExampleManifest(t *testing.T) {
	const ns = "example"
	manual := readOwnPage(t)
	inParallel(t, 3)
	namespace(t, ns)
	manifest := filepath.Join(t.TempDir(), "example.yaml")
	example, secrets := prepareExample(t, ns)
	require.NoError(t, os.WriteFile(manifest, []byte(example), 0o600))
	apply := manual.find(t, "apply")
	apply.Text = edit(t, apply.Text, "MANIFEST", manifest)

	manual.kubectl(t, ns, "apply")
	manual.kubectl(t, ns, "wait")

	manual.check(t, ns)
	app := exampleClientTLS(t, secrets)
	stranger := &tls.Config{RootCAs: app.RootCAs, MinVersion: tls.VersionTLS12}
	ip := pods(t, ns)["etcd-0"].Status.PodIP
	assert.NoError(t, requestVersion(t, ip+":2379", app))
	assert.Error(t, requestVersion(t, ip+":2379", stranger))
	assert.Error(t, requestVersion(t, ip+":2380", stranger))
	assert.Error(t, requestVersion(t, ip+":2380", app))

	operator := newOperator(t, connectToExample(t, ns, app))
	saveOwn(t, ns, strings.NewReplacer())
	saved := operator.save(t)
	operator.loseVolumes(t, 0, 1, 2)
	operator.wantWaitForRestore(t)
	operator.restore(t, saved)
}
