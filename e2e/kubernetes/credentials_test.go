//go:build kubernetes

package kubernetes

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// gatewayUser is the client of etcd's HTTP gateway.
const gatewayUser = "gateway"

// forwardedPort guards the local port of the manual's port-forward.
var forwardedPort sync.Mutex

// writeSecret writes a file with one line to etcd-secrets.
func (i installation) writeSecret(t *testing.T, name, line string) {
	t.Helper()
	dir := filepath.Join(i.dir, "etcd-secrets")
	require.NoError(t, os.MkdirAll(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(line+"\n"), 0o600))
}

// asRoot runs a command as "Run etcdctl as root" describes, and returns its output.
func (i installation) asRoot(t *testing.T, command string) string {
	t.Helper()
	operations := read(t, operationsPage)
	variables := operations.block(t, "etcdctl-as-root")
	if _, err := os.Stat(filepath.Join(i.dir, "etcd-secrets", "tls.crt")); err != nil {
		variables = variables[:strings.LastIndex(variables, "\n")] // The last line is for TLS.
	}
	must(t, `mkdir -p %[1]q && ln -sf "$ETCDINIT_TOOLS_DIR/etcd-3.6/etcdctl" %[1]q`, ownPrograms(t))

	forwardedPort.Lock()
	defer forwardedPort.Unlock()
	// A background job stands in for the second terminal.
	const script = `: >%[1]q
%[2]s >>%[1]q 2>&1 &
forward=$!
trap 'kill $forward || true; wait; cat %[1]q >&2' EXIT
until grep -q Forwarding %[1]q; do kill -0 $forward; sleep 0.2; done
%[3]s
export ETCDCTL_DIAL_TIMEOUT=1m ETCDCTL_COMMAND_TIMEOUT=1m
%[4]s`
	forward := operations.code(t, "Run etcdctl as root", "kubectl -n etcd port-forward")
	return must(t, "%s", i.adapt(fmt.Sprintf(script, filepath.Join(t.TempDir(), "log"), forward, variables, command)))
}

// addGatewayClient creates the certificate and the user that the steps for production name for a client of the HTTP gateway.
func (i installation) addGatewayClient(t *testing.T) {
	t.Helper()
	i.paste(t, "etcdinit cert client "+gatewayUser+" --no-common-name")
	for _, start := range []string{"openssl rand", "kubectl -n etcd exec -i"} {
		i.paste(t, edit(t, read(t, "deploy/helm/README.md").code(t, "For production", start), `\bapp\b`, gatewayUser))
	}
}

// wantGatewayLogin checks that the client of addGatewayClient can log in.
func (i installation) wantGatewayLogin(t *testing.T) {
	t.Helper()
	config := i.tlsConfig(t, gatewayUser)
	config.ServerName = "etcd-client." + i.ns + ".svc"
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	address := net.JoinHostPort(allReady(t, i.ns, 3, 3*time.Minute)["etcd-0"].Status.PodIP, "2379")
	password := must(t, "cat %s/etcd-secrets/%s-password", i.dir, gatewayUser)
	login := strings.NewReader(fmt.Sprintf(`{"name": %q, "password": %q}`, gatewayUser, password))
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+address+"/v3/auth/authenticate", login)
	require.NoError(t, err)
	var response struct{ Token string }
	require.NoError(t, answer(&client, req, &response))
	require.NotEmpty(t, response.Token)
}
