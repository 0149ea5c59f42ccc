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
	pauseSection  = "Pause the cluster"
	renewSection  = "Renew certificates"
	jobSection    = "Run a Job"
	quotaSection  = "A full quota"
	goBackSection = "Go back to a snapshot"
	lossSection   = "Only snapshots are left"
)

const (
	// smallQuota is a quota, in bytes, that a test fills within a minute. A recovered database has over 16 MiB.
	smallQuota = 24 << 20
	// snapshotPlaceholder stands for the chosen snapshot on the page.
	snapshotPlaceholder = "LOCATION/NAME"
)

// taskSettings are what a task changes in the values or the manifests for a while.
type taskSettings struct {
	suspended bool   // The CronJobs start no Jobs.
	snapshot  string // The members restore this file instead of the newest.
}

// operator follows the tasks of the operations page on a cluster of three.
type operator struct {
	*client
	manual *page
	// apply deploys the settings, and waits for the rollout.
	apply func(taskSettings)
	// reconnect returns a new client. It is set if the client logs in with a password.
	reconnect func() *client
}

func newOperator(t *testing.T, c *client) *operator {
	t.Helper()
	return &operator{client: c, manual: read(t, operationsPage)}
}

// script returns a block for the cluster's namespace, in a shell that has the page's function.
func (o *operator) script(title string, n int) string {
	commands := o.manual.blocks[jobSection][0] + "\n" + o.manual.blocks[title][n]
	return strings.ReplaceAll(commands, "-n etcd ", "-n "+o.ns+" ")
}

func (o *operator) run(t *testing.T, title string, n int) string {
	t.Helper()
	return must(t, "%s", o.script(title, n))
}

// renewCertificates renews the production example's certificate. Each member must present it without a restart.
func (o *operator) renewCertificates(t *testing.T) {
	t.Helper()
	_, source := work(t)
	before := pods(t, o.ns)
	old := productionCertificate(t)
	renew := pagetest.Read(t, filepath.Join(source, "docs/operations.md")).Block("renew")
	must(t, "cd etcd-secrets\n%s\n%s", renew, o.script(renewSection, 0))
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

// preparePause takes the first two steps of a pause.
func (o *operator) preparePause(t *testing.T) {
	t.Helper()
	require.Regexp(t, `\n3 +data +Retain$`, o.run(t, pauseSection, 0))
	o.apply(taskSettings{suspended: true})
}

func (o *operator) stopPods(t *testing.T) {
	t.Helper()
	o.run(t, pauseSection, 1)
	require.Empty(t, pods(t, o.ns))
	assert.NotContains(t, must(t, "kubectl -n %s get cronjobs -o jsonpath='{.items[*].spec.suspend}'", o.ns), "false")
}

// pauseAndResume must bring back the same cluster, and not one that was restored.
func (o *operator) pauseAndResume(t *testing.T) {
	t.Helper()
	before := o.voters(t, 3, "", memberList{})
	o.preparePause(t)
	o.stopPods(t)
	o.run(t, pauseSection, 2)
	o.apply(taskSettings{})
	assert.Equal(t, before, o.voters(t, 3, "", memberList{}))
	o.verify(t)
}

// goBack restores a snapshot that is not the newest in its location.
func (o *operator) goBack(t *testing.T, location string) {
	t.Helper()
	const mistake = "mistake"
	chosen := o.save(t)
	_, err := o.Put(t.Context(), mistake, "after the snapshot")
	require.NoError(t, err)
	o.save(t)

	o.preparePause(t)
	require.Contains(t, o.run(t, goBackSection, 0), chosen)
	check := strings.NewReplacer("LOCATION", location, "NAME", chosen).Replace(o.script(goBackSection, 1))
	aside := snapshotName(t, must(t, "%s", check))
	snapshot := location + "/" + chosen
	deleteClaims := "SNAPSHOT=" + snapshot + "\n" + o.script(goBackSection, 2)
	_, err = sh(t, deleteClaims)
	require.Error(t, err)
	require.NotContains(t, must(t, "kubectl -n %s get pvc", o.ns), "Terminating", "the claims go before the snapshot is named")
	o.apply(taskSettings{suspended: true, snapshot: snapshot})
	o.stopPods(t)
	must(t, "%s", deleteClaims)
	o.run(t, pauseSection, 2)
	o.apply(taskSettings{snapshot: snapshot})
	if o.reconnect != nil {
		_ = o.Close()
		o.Client = o.reconnect().Client
	}
	saved := o.save(t)
	o.apply(taskSettings{})

	listing := o.run(t, goBackSection, 0)
	assert.Contains(t, listing, saved)
	assert.NotContains(t, listing, aside)
	o.verify(t)
	got, err := o.Get(t.Context(), mistake)
	require.NoError(t, err)
	assert.Empty(t, got.Kvs)
}

// restoreNewest checks the newest snapshot, and destroys all data volumes.
func (o *operator) restoreNewest(t *testing.T) {
	t.Helper()
	o.run(t, lossSection, 0)
	o.run(t, lossSection, 1)
}

// save runs the backup's CronJob, and returns the new snapshot's name.
func (o *operator) save(t *testing.T) string {
	t.Helper()
	return snapshotName(t, o.run(t, goBackSection, 3))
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
