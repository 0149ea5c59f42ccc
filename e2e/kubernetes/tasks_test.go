//go:build kubernetes

package kubernetes

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// These are headings of the pages on operations and recovery.
const (
	backupFilesSection   = "Rename or add a file on the backup PVC"
	pauseSection         = "Pause the cluster"
	quotaSection         = "A full quota"
	reinstallSection     = "If the StatefulSet is gone"
	withoutPluginSection = "Without the plugin"
)

// smallQuota is a quota, in bytes, that a test fills within a minute.
const smallQuota = 24 << 20

// operator follows the tasks of the pages on operations and recovery.
type operator struct {
	*client
	manual *page
	shell  shell

	statefulSet string
	release     string // is empty without etcdinit's chart
	chart       string // the folder of the release's chart
	hasDefrag   bool   // The release has a second CronJob.
	// reconnect returns a new client. It is set if the client logs in with a password.
	reconnect func() *client
}

func newOperator(t *testing.T, c *client) *operator {
	t.Helper()
	manual := read(t, operationsPage, recoveryPage)
	return &operator{client: c, manual: manual, shell: bash, statefulSet: "etcd", chart: "deploy/helm"}
}

// script returns a block with the operator's names in place of the page's placeholders.
func (o *operator) script(t *testing.T, name string) string {
	t.Helper()
	return strings.NewReplacer("NAMESPACE", o.ns, "STATEFULSET", o.statefulSet).Replace(o.manual.block(t, name))
}

func (o *operator) podName(n int) string { return fmt.Sprintf("%s-%d", o.statefulSet, n) }

func (o *operator) run(t *testing.T, name string) string {
	t.Helper()
	return o.shell.succeeds(t, o.script(t, name))
}

// renewCertificates adds a name to the production example's certificate. Each member must present it without a restart.
func (o *operator) renewCertificates(t *testing.T) {
	t.Helper()
	const newName = "etcd.example.org"
	before := pods(t, o.ns)
	o.refusesWrongCertificates(t)
	zsh.succeeds(t, edit(t, o.manual.code(t, "Renew certificates", "etcdinit cert members --add"), "NAME", newName))
	zsh.succeeds(t, o.script(t, "update-secret"))
	renewed := productionCertificate(t)
	require.NoError(t, renewed.Leaf.VerifyHostname(newName))

	for name, p := range before {
		dialer := tls.Dialer{Config: manualInstallation(t).tlsConfig(t, "tls")}
		dialer.Config.ServerName = name + ".etcd.etcd.svc.cluster.local"
		for _, port := range []string{"2379", "2380"} {
			eventually(t, 3*time.Minute, name+" presents the new certificate on port "+port, func() error {
				conn, err := dialer.DialContext(t.Context(), "tcp", net.JoinHostPort(p.Status.PodIP, port))
				if err != nil {
					return err
				}
				defer conn.Close()
				if presented := conn.(*tls.Conn).ConnectionState().PeerCertificates[0]; !presented.Equal(renewed.Leaf) {
					return fmt.Errorf("its certificate expires at %s", presented.NotAfter)
				}
				return nil
			})
		}
	}
	untouched(t, o.ns, before, "etcd-0", "etcd-1", "etcd-2")
	o.reconnect().inherit(o.client).verify(t)
}

// refusesWrongCertificates checks that the renewal installs neither a key that does not match, nor another CA's certificate.
func (o *operator) refusesWrongCertificates(t *testing.T) {
	t.Helper()
	const version = "kubectl -n %s get secret etcd-tls -o jsonpath='{.metadata.resourceVersion}'"
	before := must(t, version, o.ns)
	for _, slip := range []string{"cp ca.key tls.key", "openssl req -x509 -key tls.key -subj /CN=other -out tls.crt"} {
		dir := t.TempDir()
		must(t, "cp -r etcd-secrets %[1]s\ncd %[1]s/etcd-secrets\n%s", dir, slip)
		out, _ := zsh.paste(t, "cd "+dir+"\n"+o.script(t, "update-secret"))
		require.Contains(t, out, failureWord)
		require.Equal(t, before, must(t, version, o.ns), slip)
	}
}

func productionCertificate(t *testing.T) tls.Certificate {
	t.Helper()
	_, source := work(t)
	certificate, err := tls.LoadX509KeyPair(filepath.Join(source, "etcd-secrets/tls.crt"), filepath.Join(source, "etcd-secrets/tls.key"))
	require.NoError(t, err)
	return certificate
}

// fillQuota writes large values until etcd raises its alarm. The pods must stay ready.
func (o *operator) fillQuota(t *testing.T, key func() string) {
	t.Helper()
	eventually(t, 2*time.Minute, o.ns+": the quota is full", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		_, err := o.Put(ctx, key(), strings.Repeat("x", 128<<10))
		if errors.Is(err, rpctypes.ErrNoSpace) {
			return nil
		}
		return errors.Join(errors.New("etcd has raised no alarm"), err)
	})
	pause(t, 8*time.Second) // Three failed probes would make a pod unready.
	allReady(t, o.ns, 3, 30*time.Second)
}

// clearQuota runs the page's command, which status must suggest too, and which must make the cluster writable again.
func (o *operator) clearQuota(t *testing.T) {
	t.Helper()
	o.verify(t)
	require.ErrorIs(t, o.put(t.Context()), rpctypes.ErrNoSpace)
	output := o.awaitStatus(t, "the full quota", func(output string) bool { return strings.Contains(output, "The quota is full") })
	assert.Contains(t, output, "\n  kubectl etcdinit defrag --compact -n "+o.ns)
	o.run(t, "compact")
	assert.NotContains(t, o.status(t), "The quota is full")
	o.fill(t, 10)
	o.verify(t)
}

// pauseAndResume must bring back the same cluster, and not one that was restored.
func (o *operator) pauseAndResume(t *testing.T) {
	t.Helper()
	before := o.voters(t, 3, "", memberList{})
	o.suspend(t, true)
	o.run(t, "pause")
	require.Empty(t, pods(t, o.ns))
	assert.NotContains(t, must(t, "kubectl -n %s get cronjobs -o jsonpath='{.items[*].spec.suspend}'", o.ns), "false")
	o.run(t, "resume")
	o.suspend(t, false)
	assert.Equal(t, before, o.voters(t, 3, "", memberList{}))
	o.verify(t)
}

func (o *operator) wantNoTerminatingClaim(t *testing.T) {
	t.Helper()
	require.NotContains(t, must(t, "kubectl -n %s get pvc", o.ns), "Terminating")
}

// snapshotName returns the first snapshot that a log names.
func snapshotName(t *testing.T, log string) string {
	t.Helper()
	name := regexp.MustCompile(`etcd-\d{8}T\S+\.db(\.\w+)*`).FindString(log)
	require.NotEmpty(t, name, "no snapshot in:\n%s", log)
	return name
}

// suspend suspends or resumes the CronJobs.
func (o *operator) suspend(t *testing.T, suspended bool) {
	t.Helper()
	setting := func(start string) string {
		return edit(t, o.manual.code(t, pauseSection, start), "true", strconv.FormatBool(suspended))
	}
	if o.release == "" {
		must(t, "kubectl -n %s patch cronjob etcd-backup -p 'spec: {%s}'", o.ns, setting("suspend:"))
		return
	}
	values := setting("backup.suspend")
	if o.hasDefrag {
		values += "," + setting("defrag.suspend")
	}
	helm(t, o.ns, "upgrade "+o.release+" "+o.chart+" --reuse-values --no-hooks --set "+values)
}

// upgrade sets values of the chart, and waits for the rollout.
func (o *operator) upgrade(t *testing.T, values string) {
	t.Helper()
	helm(t, o.ns, "upgrade "+o.release+" "+o.chart+" --reuse-values --set "+values)
	o.awaitAvailable(t)
}

// awaitAvailable waits until all pods have the newest template, and are available.
func (o *operator) awaitAvailable(t *testing.T) {
	t.Helper()
	size, err := strconv.Atoi(must(t, "kubectl -n %s get statefulset %s -o jsonpath='{.spec.replicas}'", o.ns, o.statefulSet))
	require.NoError(t, err)
	must(t, "kubectl -n %s rollout status statefulset/%s --timeout=470s", o.ns, o.statefulSet)
	allReady(t, o.ns, size, 5*time.Minute)
	must(t, "kubectl -n %s wait statefulset/%s --for=jsonpath='{.status.availableReplicas}'=%d --timeout=5m", o.ns, o.statefulSet, size)
}
