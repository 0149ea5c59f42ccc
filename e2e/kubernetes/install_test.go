//go:build kubernetes

package kubernetes

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// podGateway is the address at which the pods see the tests. etcd requires it in a peer's certificate that has other names.
const podGateway = "10.222.0.1"

// valuesFile is the name that the pages give the user's values.
const valuesFile = "etcd-values.yaml"

// installation follows the pages in a namespace, and in a directory that holds its etcd-secrets.
type installation struct{ ns, dir string }

// newInstallation returns an installation with a directory of its own. Its namespace does not exist yet.
func newInstallation(t *testing.T, ns string) installation {
	t.Helper()
	_, source := work(t)
	i := installation{ns: ns, dir: t.TempDir()}
	require.NoError(t, os.Symlink(filepath.Join(source, "deploy"), filepath.Join(i.dir, "deploy")))
	forget(t, ns)
	return i
}

// manualInstallation returns the installation that the pages describe, in the namespace etcd and the root of the clone.
func manualInstallation(t *testing.T) installation {
	t.Helper()
	_, source := work(t)
	return installation{ns: "etcd", dir: source}
}

// startManualInstallation is manualInstallation for the test that creates the namespace and the keys, and so removes them.
func startManualInstallation(t *testing.T) installation {
	t.Helper()
	forget(t, "etcd")
	t.Cleanup(func() { must(t, "rm -rf etcd-secrets %s", valuesFile) })
	return manualInstallation(t)
}

// adapt rewrites a page's commands for this installation.
func (i installation) adapt(commands string) string {
	names := strings.NewReplacer("NAMESPACE", i.ns, "STATEFULSET", "etcd", "HELM-RELEASE", "etcd", "RELEASE -n NAMESPACE", "etcd -n "+i.ns,
		"-n etcd ", "-n "+i.ns+" ", "namespace etcd", "namespace "+i.ns, ".etcd.svc", "."+i.ns+".svc")
	return "cd " + i.dir + "\n" + names.Replace(commands)
}

// paste runs a page's commands, which must succeed.
func (i installation) paste(t *testing.T, commands string) {
	t.Helper()
	zsh.succeeds(t, i.adapt(commands))
}

// createTLSSecret takes the first two steps of "Start the cluster", with more names for the members. It runs etcdinit
// without Docker. e2e/docker/run.sh runs the line that defines the shell function.
func (i installation) createTLSSecret(t *testing.T, moreNames ...string) {
	t.Helper()
	i.createTLSSecretWith(t, read(t, installPage).block(t, "certificates")+" "+strings.Join(moreNames, " "))
}

// createNamedTLSSecret is createTLSSecret with the names that "Custom member names" asks for.
func (i installation) createNamedTLSSecret(t *testing.T) {
	t.Helper()
	readme := read(t, "deploy/kubernetes/README.md")
	ordinals, names := readme.code(t, "Custom member names", "etcd-{"), readme.code(t, "Custom member names", "{")
	i.createTLSSecretWith(t, edit(t, read(t, installPage).block(t, "certificates"), regexp.QuoteMeta(ordinals), names))
}

func (i installation) createTLSSecretWith(t *testing.T, certificates string) {
	t.Helper()
	i.paste(t, edit(t, certificates, `^etcdinit\(\) .*\n`, ""))
	i.paste(t, read(t, installPage).block(t, "secret"))
	must(t, "kubectl label namespace %s pod-security.kubernetes.io/enforce=restricted", i.ns)
}

// saveValues writes the values file of the installation page, with more lines.
func (i installation) saveValues(t *testing.T, more string) {
	t.Helper()
	values := read(t, installPage).snippet(t, "values") + more
	require.NoError(t, os.WriteFile(filepath.Join(i.dir, valuesFile), []byte(values), 0o600))
}

// applyOverlay applies overlays/secret, with more lines in its kustomization.
func applyOverlay(t *testing.T, ns, more string) {
	t.Helper()
	text := "namespace: " + ns + "\nresources: [../overlays/secret]\n" + more + "transformers: [../parameters]\n"
	must(t, "kubectl apply -k %s", kustomization(t, ns, text))
}

// tlsConfig returns a client's configuration with a key pair from etcd-secrets. It trusts the current CA, and any old one.
func (i installation) tlsConfig(t *testing.T, name string) *tls.Config {
	t.Helper()
	file := func(name string) string { return filepath.Join(i.dir, "etcd-secrets", name) }
	pair, err := tls.LoadX509KeyPair(file(name+".crt"), file(name+".key"))
	require.NoError(t, err)
	config := &tls.Config{
		RootCAs:    x509.NewCertPool(),
		MinVersion: tls.VersionTLS12,
		// Go would not send a certificate from a CA that the server does not list.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil },
	}
	require.True(t, config.RootCAs.AppendCertsFromPEM([]byte(must(t, "find %s -name ca.crt -exec cat {} +", file("")))))
	return config
}

// issueClientCertificate issues the certificate of the user app.
func (i installation) issueClientCertificate(t *testing.T) *tls.Config {
	t.Helper()
	i.paste(t, read(t, operationsPage).block(t, "client-secret"))
	return i.tlsConfig(t, "app")
}

// connect returns a client of the Service etcd-client.
func (i installation) connect(t *testing.T, credentials *tls.Config) *client {
	t.Helper()
	config := clientConfig([]string{"https://etcd-client." + i.ns + ".svc.cluster.local:2379"})
	config.TLS = credentials
	return connectWith(t, i.ns, config)
}

// openPorts returns the ports on which each member accepts these credentials. The members must agree.
func (i installation) openPorts(t *testing.T, credentials *tls.Config) []string {
	t.Helper()
	all := allReady(t, i.ns, 3, 3*time.Minute)
	var open []string
	for _, port := range []string{"2379", "2380"} {
		accepting := 0
		for name, p := range all {
			config := credentials.Clone()
			config.ServerName = name + ".etcd." + i.ns + ".svc.cluster.local"
			client := http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+net.JoinHostPort(p.Status.PodIP, port)+"/version", nil)
			require.NoError(t, err)
			if answer(&client, req, nil) == nil {
				accepting++
			}
		}
		if accepting != 0 {
			require.Len(t, all, accepting, "only some members accept the certificate on port %s", port)
			open = append(open, port)
		}
	}
	return open
}

// wantClosed checks that a pod without a certificate can use neither port, and a client only the client port.
func (i installation) wantClosed(t *testing.T, app *tls.Config) {
	t.Helper()
	must(t, `kubectl -n %[1]s apply -f - <<END
apiVersion: v1
kind: Pod
metadata: {name: stranger}
spec:
  securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
  terminationGracePeriodSeconds: 0
  containers:
  - name: shell
    image: localhost/debian-layout:3.6
    command: [/bin/sh]
    stdin: true
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
END
kubectl -n %[1]s wait pod/stranger --for=condition=Ready --timeout=3m`, i.ns)
	address := must(t, "kubectl -n %s get pod stranger -o jsonpath='{.status.podIP}'", i.ns)
	for endpoint, port := range map[string]string{"client": "2379", "peer": "2380"} {
		// etcdctl often notices the closed connection before it reads the reason, so the reason comes from etcd's log.
		eventually(t, 2*time.Minute, "port "+port+" requires a certificate", func() error {
			_, err := sh(t, fmt.Sprintf("kubectl -n %[1]s exec stranger -- /usr/local/bin/etcdctl member list --command-timeout=2s "+
				"--insecure-transport=false --insecure-skip-tls-verify --endpoints=https://etcd-0.etcd.%[1]s.svc.cluster.local:%s", i.ns, port))
			require.Error(t, err)
			_, err = sh(t, fmt.Sprintf(`kubectl -n %s logs etcd-0 -c etcd | grep "rejected connection on %s endpoint.*%s:.*provide a certificate"`,
				i.ns, endpoint, address))
			return err
		})
	}
	deletePods(t, i.ns, "stranger")
	assert.Equal(t, []string{"2379"}, i.openPorts(t, app))
}

// TestReplaceCA replaces leaked keys while a client writes, after the loss of etcd-secrets.
func TestReplaceCA(t *testing.T) {
	inParallel(t, 3)
	i := newInstallation(t, "replace-ca")
	operations := read(t, operationsPage)
	i.createTLSSecret(t, podGateway)
	i.saveValues(t, "")
	i.paste(t, read(t, installPage).block(t, "helm"))
	i.issueClientCertificate(t)
	leakedApp, leakedMember := i.tlsConfig(t, "app"), i.tlsConfig(t, "tls")
	require.Equal(t, []string{"2379", "2380"}, i.openPorts(t, leakedMember))
	restart := func() {
		before := pods(t, i.ns)
		i.paste(t, operations.block(t, "restart"))
		restarted(t, i.ns, before)
	}

	must(t, "rm -r %s/etcd-secrets", i.dir)
	i.paste(t, operations.block(t, "recreate-secrets"))
	i.paste(t, operations.block(t, "new-ca"))
	bothCAs := i.tlsConfig(t, "tls").RootCAs
	leakedApp.RootCAs, leakedMember.RootCAs = bothCAs, bothCAs
	c := i.connect(t, leakedApp)
	c.during(t, "trusting the new CA", func() {
		out, err := zsh.paste(t, i.adapt(operations.block(t, "distrust-old-ca")))
		require.Error(t, err, "the old CA was removed while the members used it: %s", out)
		i.paste(t, operations.block(t, "trust-new-ca"))
		i.paste(t, edit(t, operations.block(t, "trust-new-ca"), "etcd-tls", "app-tls"))
		restart()
		i.paste(t, operations.block(t, "update-secret"))
		restart()
	}).noWriteFailed(t)

	must(t, "kubectl -n %s delete secret app-tls\nrm -r %s/etcd-secrets/old", i.ns, i.dir)
	app := i.issueClientCertificate(t)
	i.connect(t, app).inherit(c).during(t, "removing the old CA", func() {
		i.paste(t, operations.block(t, "distrust-old-ca"))
		restart()
	}).noWriteFailed(t)

	assert.Empty(t, i.openPorts(t, leakedApp))
	assert.Empty(t, i.openPorts(t, leakedMember))
	assert.Equal(t, []string{"2379"}, i.openPorts(t, app))
}

// TestReplaceExpiredCA replaces a CA whose expiry was noticed when a restarted member could not connect.
func TestReplaceExpiredCA(t *testing.T) {
	inParallel(t, 3)
	i := newInstallation(t, "expired-ca")
	operations := read(t, operationsPage)
	i.createTLSSecret(t)
	i.saveValues(t, "")
	i.paste(t, read(t, installPage).block(t, "helm"))
	old := i.wantRunning(t)
	out, err := zsh.paste(t, i.adapt(operations.block(t, "restart-all")))
	require.Error(t, err, "all members were restarted although the CA is valid: %s", out)

	i.paste(t, `cd etcd-secrets && openssl x509 -in ca.crt -key ca.key -days -1 -out expired.crt && mv expired.crt ca.crt &&
openssl x509 -x509toreq -copy_extensions copyall -in tls.crt -key tls.key |
  openssl x509 -req -copy_extensions copyall -CA ca.crt -CAkey ca.key -days -1 -out expired.crt && mv expired.crt tls.crt &&
kubectl -n etcd create secret generic etcd-tls --from-file={ca.crt,tls.crt,tls.key} --dry-run=client -o json |
  jq '{data}' | kubectl -n etcd patch secret etcd-tls --patch-file=/dev/stdin`)
	deletePods(t, i.ns, "etcd-2")
	eventually(t, 3*time.Minute, "etcd-2 cannot connect", func() error {
		_, err := sh(t, "kubectl -n "+i.ns+" logs etcd-2 -c etcd | grep 'certificate has expired'")
		return err
	})

	i.paste(t, operations.block(t, "new-ca"))
	i.paste(t, operations.block(t, "trust-new-ca"))
	i.paste(t, operations.block(t, "update-secret"))
	before := pods(t, i.ns)
	i.paste(t, operations.block(t, "restart-all"))
	restarted(t, i.ns, before)
	pause(t, 30*time.Second)

	must(t, "kubectl -n %s delete secret app-tls", i.ns)
	c := i.connect(t, i.issueClientCertificate(t)).inherit(old.client)
	c.during(t, "removing the old CA", func() {
		before := pods(t, i.ns)
		i.paste(t, operations.block(t, "distrust-old-ca"))
		i.paste(t, operations.block(t, "restart"))
		restarted(t, i.ns, before)
	}).noWriteFailed(t)
}

// TestStartWithoutBackups starts a first installation that hangs because of its backup PVC, by following its log.
func TestStartWithoutBackups(t *testing.T) {
	t.Parallel()
	t.Run("Helm", func(t *testing.T) {
		inParallel(t, 3)
		i := newInstallation(t, "hanging-helm")
		const backups = " --set backup.enabled=true,backup.existingClaim=backups"
		i.createTLSSecret(t)
		sharedClaim(t, i.ns, "backups")
		i.saveValues(t, "")
		install := read(t, installPage).block(t, "helm")
		i.paste(t, install+backups)

		steps, heading := i.awaitAdvice(t)
		i.paste(t, steps.code(t, heading, "helm uninstall"))
		i.paste(t, install)
		o := i.wantRunning(t)
		i.paste(t, edit(t, install, "helm install", "helm upgrade")+backups)
		o.awaitAvailable(t)
		o.save(t)
		o.verify(t)
	})
	t.Run("kustomize", func(t *testing.T) {
		inParallel(t, 3)
		i := newInstallation(t, "hanging-kustomize")
		const backups = "components: [../components/backup-volume]\n" +
			"configMapGenerator: [{name: etcd-backup, literals: [location=/backup/etcd/], options: {disableNameSuffixHash: true}}]\n"
		i.createTLSSecret(t)
		must(t, "install -d -m 0770 -g 65532 %s/etcd", sharedClaim(t, i.ns, "etcd-backup"))
		applyOverlay(t, i.ns, backups)

		steps, _ := i.awaitAdvice(t)
		i.paste(t, steps.block(t, "without-backups"))
		applyOverlay(t, i.ns, "")
		o := i.wantRunning(t)
		applyOverlay(t, i.ns, backups)
		o.awaitAvailable(t)
		o.save(t)
		o.verify(t)
	})
}

// awaitAdvice returns the page and the heading that a waiting pod's log names for a new cluster. kubectl etcdinit status
// must name the same heading.
func (i installation) awaitAdvice(t *testing.T) (steps *page, heading string) {
	t.Helper()
	hint := regexp.MustCompile(`has never run, follow \\?"([\w ]+)\\?" in the manual's ([\w-]+\.md)`)
	var match []string
	eventually(t, 5*time.Minute, i.ns+": the log shows how to start", func() error {
		pause(t, 2*time.Second)
		log := logs(t, i.ns, "etcd-0")
		if match = hint.FindStringSubmatch(log); match == nil {
			return fmt.Errorf("the log is:\n%s", log)
		}
		return nil
	})
	steps, heading = read(t, "docs/"+match[2]), match[1]
	require.Contains(t, steps.text, "# "+heading+"\n")

	o := newOperator(t, &client{ns: i.ns})
	eventually(t, 3*time.Minute, i.ns+": the status shows how to start", func() error {
		if status := o.status(t); !strings.Contains(status, heading) {
			return fmt.Errorf("the status is:\n%s", status)
		}
		return nil
	})
	o.wantNoData(t)
	return steps, heading
}

// wantRunning waits for three members, and writes to them.
func (i installation) wantRunning(t *testing.T) *operator {
	t.Helper()
	allReady(t, i.ns, 3, 4*time.Minute)
	o := newOperator(t, i.connect(t, i.issueClientCertificate(t)))
	o.fill(t, 10)
	return o
}

// fromRelease makes a kustomization use the manifests of the latest release. The node has only today's etcd image.
func fromRelease(t *testing.T, text string) string {
	t.Helper()
	return strings.ReplaceAll(text, "../", "../../../released/deploy/kubernetes/") +
		"images: [{name: gcr.io/etcd-development/etcd, newTag: " + etcdTag(t) + "}]\n"
}

// TestKustomizeUpgrade upgrades a cluster without TLS from the latest release's manifests.
func TestKustomizeUpgrade(t *testing.T) {
	inParallel(t, 3)
	const ns = "kustomize-upgrade"
	const text = "namespace: " + ns + "\nresources: [../overlays/networkpolicy]\ntransformers: [../parameters]\n" + noDelayPatch
	namespace(t, ns)
	must(t, "kubectl apply -k %s", kustomization(t, ns, fromRelease(t, text)))
	first := allReady(t, ns, 3, 4*time.Minute)
	c := connect(t, ns, "", service("etcd-client", ns))
	before := c.voters(t, 3, "", memberList{})
	c.during(t, "the upgrade", func() {
		must(t, "kubectl apply -k %s", kustomization(t, ns, text))
		restarted(t, ns, first)
	}).noWriteFailed(t)
	assert.Equal(t, before, c.voters(t, 3, "", memberList{}))
}
