package recovery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/testkit/poll"
)

// fakeEtcdScript records how it was started and stopped in its working directory.
const fakeEtcdScript = `trap 'touch terminated; exit' TERM
echo "$@" >arguments
env >environment
touch started
while sleep 0.05; do :; done`

// runFakeEtcd runs a temporary etcd for a log that ends at entry 7, and returns its working directory.
// Once the script has started, applied answers each request for the metrics.
func runFakeEtcd(ctx context.Context, t *testing.T, version string, applied func() uint64) (string, error) {
	t.Helper()
	dir := t.TempDir()
	home, err := os.Open(dir)
	require.NoError(t, err)
	defer home.Close()
	listener, err := net.Listen("unix", within(home, socket))
	require.NoError(t, err)
	defer listener.Close()
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if exists(filepath.Join(dir, "started")) {
			fmt.Fprintln(w, "etcd_server_proposals_applied_total", applied())
		}
	}))
	var r newestDisk
	r.Node.Etcd, err = etcdconf.Load("", nil, []string{"ETCD_DATA_DIR=" + dir, "ETCD_MAX_LEARNERS=2"})
	require.NoError(t, err)
	r.EtcdVersion = version
	r.Quorum.EtcdPath = writeScript(t, fakeEtcdScript)
	ctx, cancel := context.WithTimeout(ctx, labTime)
	defer cancel()
	err = r.runTemporaryEtcd(ctx, filepath.Join(dir, "etcd"), 7)
	require.NotErrorIs(t, ctx.Err(), context.DeadlineExceeded, "the temporary etcd was not stopped")
	return dir, err
}

func readText(t *testing.T, dir, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(t, err)
	return string(data)
}

func TestTemporaryEtcdAppliesTheWholeLog(t *testing.T) {
	t.Parallel()
	for version, storesIndexLate := range map[string]bool{"3.4.37": true, "3.6.0": false} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			var applied atomic.Uint64
			applied.Store(4)

			dir, err := runFakeEtcd(t.Context(), t, version, func() uint64 { return applied.Add(1) })

			require.NoError(t, err)
			assert.EqualValues(t, 7, applied.Load())
			assert.FileExists(t, filepath.Join(dir, "terminated"), "a killed etcd would not flush its database")
			assert.Contains(t, readText(t, dir, "environment"), "ETCD_MAX_LEARNERS=2")
			if storesIndexLate {
				assert.Contains(t, readText(t, dir, "arguments"), "--snapshot-count=1")
			} else {
				assert.NotContains(t, readText(t, dir, "arguments"), "--snapshot-count")
			}
		})
	}
}

func TestSignalIsNoFailureOfTheTemporaryEtcd(t *testing.T) {
	t.Parallel()
	signal := errors.New("signal")
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)

	dir, err := runFakeEtcd(ctx, t, "3.6.0", func() uint64 {
		cancel(signal)
		return 1
	})

	assert.ErrorIs(t, err, signal)
	assert.FileExists(t, filepath.Join(dir, "terminated"))
}

// An orphaned etcd would keep its copy of the data open, and hold that disk space, after the next run has deleted it.
func TestTemporaryEtcdDiesWithAKilledRun(t *testing.T) {
	t.Parallel()
	const isChild = "RECOVERY_TEST_KILLED_RUN"
	if os.Getenv(isChild) != "" { // This process is the run that will be killed.
		dir, err := os.Getwd()
		require.NoError(t, err)
		var r newestDisk
		r.Node.Etcd = new(etcdconf.Config)
		r.Quorum.EtcdPath = filepath.Join(dir, "etcd")
		require.NoError(t, r.runTemporaryEtcd(t.Context(), filepath.Join(dir, "data"), 1))
		return
	}
	dir := filepath.Dir(writeScript(t, "echo $$ >pid.new; mv pid.new pid; exec sleep 600"))
	self, err := os.Executable()
	require.NoError(t, err)
	run := exec.CommandContext(t.Context(), self, "-test.run=^"+t.Name()+"$")
	run.Dir = dir
	run.Env = append(os.Environ(), isChild+"=1", "TMPDIR="+dir)
	require.NoError(t, run.Start())
	poll.Until(t, "the temporary etcd has not started", func() bool { return exists(filepath.Join(dir, "pid")) })
	pid := strings.TrimSpace(readText(t, dir, "pid"))
	running := func() bool {
		_, err := os.Readlink("/proc/" + pid + "/cwd") // This also fails for a zombie.
		return err == nil
	}
	require.True(t, running())

	require.NoError(t, run.Process.Kill())

	require.Error(t, run.Wait())
	poll.Until(t, "the temporary etcd is still running", func() bool { return !running() })
}
