package agent

import (
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/storage/snapshot"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore/s3test"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
)

const (
	bucketLocation = "s3://" + s3test.Bucket + "/etcd"
	backupsWait    = "the backup location"
)

// backupsInBucket returns an empty bucket with that hook, and the setting that makes it a run's backup location.
func backupsInBucket(t *testing.T, hook s3test.Hook) (*s3test.Server, func(*Config)) {
	t.Helper()
	server := s3test.Start(t)
	server.SetHook(hook)
	return server, func(c *Config) { c.Backups = snapshot.Backups{Location: bucketLocation, Getenv: server.Getenv} }
}

func overloaded(w http.ResponseWriter, r *http.Request, _ http.Handler) {
	s3test.Fail(w, r, http.StatusServiceUnavailable, "SlowDown")
}

func neverAnswers(_ http.ResponseWriter, r *http.Request, _ http.Handler) { <-r.Context().Done() }

// advancedBy adds a duration, which the test may raise at any time, to the run's clock.
func advancedBy(d *atomic.Int64) func(*Config) {
	return func(c *Config) {
		clock := c.clock
		c.clock = func() time.Duration { return clock() + time.Duration(d.Load()) }
	}
}

func stopAll(runs []*running) {
	for _, r := range runs {
		r.stop(os.ErrClosed)
		<-r.done
	}
}

func TestBootstrapOutlastsABackupOutage(t *testing.T) {
	t.Parallel()
	nodes := newLab(t, 3).nodes(t)
	server, backups := backupsInBucket(t, overloaded)
	peers := startAll(t, nodes[1:])
	r := nodes[0].start(t, backups)
	r.sees(backupsWait, bucketLocation, "SlowDown")
	wantUnprepared(t, nodes[0])

	server.SetHook(nil)

	allOK(t, append(peers, r))
	wantBootstrapped(t, nodes...)
}

func TestBootstrapAwaitsALateBackupVolume(t *testing.T) {
	t.Parallel()
	n := newLab(t, 1).node(t, "m1")
	location := filepath.Join(t.TempDir(), "snapshots")
	r := n.start(t, func(c *Config) { c.Backups = snapshot.Backups{Location: location} })
	r.sees(backupsWait, location, "does not exist")
	wantUnprepared(t, n)

	require.NoError(t, os.Mkdir(location, 0o700))

	allOK(t, []*running{r})
	wantBootstrapped(t, n)
}

// A volume that is mounted after the listing hides the listed files.
func TestSearchIsRetriedAfterAListedFileHasChanged(t *testing.T) {
	var search backupsSearch
	changed := &exit.Error{Status: exit.Write, Reason: exit.ReasonBackupChanged}

	search.record(searchResult{err: changed}, 0 /* now */, true /* mayRetry */)
	assert.False(t, search.gaveUp)

	search.record(searchResult{err: changed}, backupsRetryTime, true /* mayRetry */)
	assert.True(t, search.gaveUp)
}

// The run has no timeout, and its peers have given up before it.
func TestLastingBackupOutageEndsTheRun(t *testing.T) {
	t.Parallel()
	nodes := newLab(t, 3).nodes(t)
	_, backups := backupsInBucket(t, overloaded)
	var elapsed atomic.Int64
	peers := startAll(t, nodes[1:])
	r := nodes[0].start(t, backups, withTimeout(0), advancedBy(&elapsed))
	r.sees(backupsWait, "SlowDown")

	stopAll(peers)
	elapsed.Store(int64(backupsRetryTime))

	r.refused(exit.Write, "backup-unavailable")
	assert.Contains(t, exit.Describe(r.err).Msg, "SlowDown")
	wantUnprepared(t, nodes[0])
}

func TestBackupFailuresThatAreNotRetried(t *testing.T) {
	t.Parallel()
	denied := func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		s3test.Fail(w, r, http.StatusForbidden, "AccessDenied")
	}
	for name, tt := range map[string]struct {
		hook  s3test.Hook
		dry   bool
		cause string
	}{
		"write-only credentials": {hook: denied, cause: "not allowed to list"},
		"a dry run":              {hook: overloaded, dry: true, cause: "SlowDown"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, backups := backupsInBucket(t, tt.hook)
			stoppedClock := func(c *Config) { c.clock = func() time.Duration { return time.Hour } } // A retry would never end.
			r := newLab(t, 1).node(t, "m1").startAs(t, tt.dry, backups, stoppedClock)
			r.refused(exit.Write, "backup-unavailable")
			assert.Contains(t, exit.Describe(r.err).Msg, tt.cause)
		})
	}
}

func TestSlowBackupSearchIsReportedUntilTheTimeout(t *testing.T) {
	t.Parallel()
	_, backups := backupsInBucket(t, neverAnswers)
	n := newLab(t, 1).node(t, "m1")
	n.startUntil(t, waitsFor(backupsWait, bucketLocation), backups).refused(exit.Write, "backup-unavailable", "cannot be checked")
	wantUnprepared(t, n)
}

func TestReturningClusterIsJoinedWithoutTheBackups(t *testing.T) {
	t.Parallel()
	for name, hook := range map[string]s3test.Hook{"failing": overloaded, "hanging": neverAnswers} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := newLab(t, 3).nodes(t)
			_, backups := backupsInBucket(t, hook)
			cluster := make(chan *clustertest.Fake, 1)
			peers := startAll(t, nodes[:2])
			r := nodes[2].start(t, backups, ifRunning(decision.Replace), func(c *Config) {
				c.ReplaceAfter = time.Hour
				c.Connect = func([]string, etcdclient.DialFunc) (etcdclient.Cluster, error) {
					f := <-cluster
					cluster <- f
					return f, nil
				}
			})
			r.sees(backupsWait)

			stopAll(peers)
			cluster <- fakeClusterOf(t, nodes, false /* invited */)

			r.sees("the replacement of a lost disk")
		})
	}
}

// Only a connection shows the only discovered member that its cluster is running.
func TestOnlyMemberListensBeforeItSearchesTheBackups(t *testing.T) {
	t.Parallel()
	n := newLab(t, 1).node(t, "m1")
	var requests atomic.Int64
	_, backups := backupsInBucket(t, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		requests.Add(1)
		server.ServeHTTP(w, r)
	})
	b := listNode{n}
	members := b.started(1, 2)
	members[0].urls = []string{n.peerURL("m1")}
	b.runs(t, "a", members, 2)
	b.connects(t, b.url(2))

	n.start(t, backups, ifRunning(decision.Replace)).refused(exit.Unsafe, "cluster-runs")

	assert.Zero(t, requests.Load())
}

func TestSnapshotsRefuseABootstrapWhosePeersHaveLeft(t *testing.T) {
	t.Parallel()
	nodes := newLab(t, 3).nodes(t)
	peersLeft := make(chan struct{})
	server, backups := backupsInBucket(t, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		select {
		case <-peersLeft:
			server.ServeHTTP(w, r)
		case <-r.Context().Done():
		}
	})
	server.Put(t, "etcd/2026-03-01/"+snapshotNameAt(1), []byte("data"))
	peers := startAll(t, nodes[1:])
	r := nodes[0].start(t, backups)
	r.sees(backupsWait)

	stopAll(peers)
	close(peersLeft)

	r.refused(exit.Unsafe, "empty-beside-snapshots", bucketLocation+"/2026-03-01/")
	require.NotNil(t, exit.AsError(r.err).Facts)
	assert.Equal(t, string(decision.RuleBesideSnapshots), exit.AsError(r.err).Facts.Rule)
	wantUnprepared(t, nodes[0])
}
