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
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// These are headings of the operations page.
const (
	pauseSection    = "Pause the cluster"
	renewSection    = "Renew certificates"
	jobSection      = "Run a Job"
	quotaSection    = "A full quota"
	goBackSection   = "Go back to a snapshot"
	functionSection = "The restore function"
	lossSection     = "Only snapshots are left"
)

const (
	// smallQuota is a quota, in bytes, that a test fills within a minute. A recovered database has over 16 MiB.
	smallQuota = 24 << 20
	// snapshotPlaceholder stands for the chosen snapshot on the page.
	snapshotPlaceholder = "LOCATION/NAME"
	// mistakeKey is written after the snapshot to which a test goes back.
	mistakeKey = "mistake"
)

// taskSettings are what a task changes in the values or the manifests for a while.
type taskSettings struct {
	suspended bool   // The CronJobs start no Jobs.
	snapshot  string // The members restore this file instead of the newest.
}

// operator follows the tasks of the operations page.
type operator struct {
	*client
	manual *page
	shell  shell
	// apply deploys the settings, and waits for the rollout.
	apply func(taskSettings)
	// reconnect returns a new client. It is set if the client logs in with a password.
	reconnect func() *client
}

func newOperator(t *testing.T, c *client) *operator {
	t.Helper()
	return &operator{client: c, manual: read(t, operationsPage), shell: bash}
}

// withFunctions returns commands for the cluster's namespace, in a shell that has the page's functions.
func (o *operator) withFunctions(commands string) string {
	return inNamespace(o.ns, o.manual.blocks[jobSection][0]+"\n"+o.manual.blocks[functionSection][0]+"\n"+commands)
}

func (o *operator) script(title string, n int) string {
	return o.withFunctions(o.manual.blocks[title][n])
}

func (o *operator) run(t *testing.T, title string, n int) string {
	t.Helper()
	return o.shell.succeeds(t, o.script(title, n))
}

// renewCertificates renews the production example's certificate. Each member must present it without a restart.
func (o *operator) renewCertificates(t *testing.T) {
	t.Helper()
	_, source := work(t)
	before := pods(t, o.ns)
	old := productionCertificate(t)
	renew := pagetest.Read(t, filepath.Join(source, "docs/operations.md")).Block("renew")
	o.refusesWrongCertificates(t)
	must(t, "cd etcd-secrets\n%s", renew)
	zsh.succeeds(t, "cd etcd-secrets\n"+o.script(renewSection, 0))
	renewed := productionCertificate(t)
	require.True(t, renewed.Leaf.NotAfter.After(old.Leaf.NotAfter), "the certificate does not expire later")

	for name, p := range before {
		dialer := tls.Dialer{Config: productionTLS(t)}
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
		must(t, "cp etcd-secrets/* %[1]s\ncd %[1]s\n%s", dir, slip)
		out, _ := zsh.paste(t, "cd "+dir+"\n"+o.script(renewSection, 0))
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

// clearQuota runs the page's Job, which must make the cluster writable again.
func (o *operator) clearQuota(t *testing.T) {
	t.Helper()
	o.verify(t)
	require.ErrorIs(t, o.put(t.Context()), rpctypes.ErrNoSpace)
	o.run(t, quotaSection, 0)
	o.fill(t, 10)
	o.verify(t)
}

// pauseAndResume must bring back the same cluster, and not one that was restored.
func (o *operator) pauseAndResume(t *testing.T) {
	t.Helper()
	before := o.voters(t, 3, "", memberList{})
	o.apply(taskSettings{suspended: true})
	o.run(t, pauseSection, 0)
	require.Empty(t, pods(t, o.ns))
	assert.NotContains(t, must(t, "kubectl -n %s get cronjobs -o jsonpath='{.items[*].spec.suspend}'", o.ns), "false")
	o.run(t, pauseSection, 1)
	o.apply(taskSettings{})
	assert.Equal(t, before, o.voters(t, 3, "", memberList{}))
	o.verify(t)
}

// goBack restores a snapshot that is not the newest in its location.
func (o *operator) goBack(t *testing.T, location string) {
	t.Helper()
	chosen := o.save(t)
	o.putMistake(t)
	o.save(t)

	o.apply(taskSettings{suspended: true})
	require.Contains(t, o.run(t, goBackSection, 0), chosen)
	snapshot := location + "/" + chosen
	o.refusesRestore(t, goBackSection, snapshot, "check_members_name_file")
	o.apply(taskSettings{suspended: true, snapshot: snapshot})
	o.restore(t, goBackSection, snapshot)
	if o.reconnect != nil {
		_ = o.Close()
		o.Client = o.reconnect().Client
	}
	o.apply(taskSettings{})
	o.wantNoMistake(t)
}

func (o *operator) putMistake(t *testing.T) {
	t.Helper()
	_, err := o.Put(t.Context(), mistakeKey, "after the snapshot")
	require.NoError(t, err)
}

// wantNoMistake checks that the cluster has all keys but that of putMistake.
func (o *operator) wantNoMistake(t *testing.T) {
	t.Helper()
	o.verify(t)
	got, err := o.Get(t.Context(), mistakeKey)
	require.NoError(t, err)
	assert.Empty(t, got.Kvs)
}

// restoreScript returns a task's last block, which restores the snapshot.
func (o *operator) restoreScript(title, snapshot string) string {
	last := len(o.manual.blocks[title]) - 1
	return strings.ReplaceAll(o.script(title, last), snapshotPlaceholder, snapshot)
}

// restore pastes that block, and returns its output.
func (o *operator) restore(t *testing.T, title, snapshot string) string {
	t.Helper()
	out := o.shell.succeeds(t, o.restoreScript(title, snapshot))
	o.wantNoTerminatingClaim(t)
	return out
}

// refusesRestore pastes that block, which must stop at the step and change nothing.
func (o *operator) refusesRestore(t *testing.T, title, snapshot, step string) {
	t.Helper()
	o.shell.refuses(t, o.ns, o.restoreScript(title, snapshot), "FAILED at "+step)
}

func (o *operator) wantNoTerminatingClaim(t *testing.T) {
	t.Helper()
	require.NotContains(t, must(t, "kubectl -n %s get pvc", o.ns), "Terminating")
}

// chartValues returns the page's values for the step that leads to these settings.
func (o *operator) chartValues(t *testing.T, s taskSettings) string {
	t.Helper()
	switch {
	case s.snapshot != "":
		return edit(t, o.manual.value(t, goBackSection, "backup.restore"), snapshotPlaceholder, s.snapshot)
	case s.suspended:
		return o.manual.code(t, goBackSection, "backup.suspend=true")
	default:
		return o.manual.code(t, goBackSection, "backup.suspend=false")
	}
}

// save runs the backup's CronJob, and returns the new snapshot's name.
func (o *operator) save(t *testing.T) string {
	t.Helper()
	return snapshotName(t, o.shell.succeeds(t, o.withFunctions("run_job etcd-backup")))
}

// snapshotName returns the first snapshot that a log names.
func snapshotName(t *testing.T, log string) string {
	t.Helper()
	name := regexp.MustCompile(`etcd-\d{8}T\S+\.db(\.\w+)*`).FindString(log)
	require.NotEmpty(t, name, "no snapshot in:\n%s", log)
	return name
}

// suspensionPatch is the page's line that suspends a CronJob, as a patch.
func (o *operator) suspensionPatch(t *testing.T) string {
	t.Helper()
	return "apiVersion: batch/v1\nkind: CronJob\nmetadata: {name: etcd-backup}\nspec:\n  " + o.manual.code(t, pauseSection, "suspend:")
}

// snapshotPatches returns the page's lines for a container that runs etcdinit exec, if a snapshot is named.
func (o *operator) snapshotPatches(t *testing.T, s taskSettings) []string {
	t.Helper()
	if s.snapshot == "" {
		return nil
	}
	variables := edit(t, o.manual.snippet(t, goBackSection, 0), snapshotPlaceholder, s.snapshot)
	return []string{podPatch("containers", container("etcd", variables))}
}
