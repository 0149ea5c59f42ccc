//go:build unix

package app

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/etcdinit/etcdinit/internal/app/settings"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/testkit/lengthy"
	"github.com/etcdinit/etcdinit/internal/testkit/ownprocess"
)

// hangingFile makes a file of the host a pipe without a writer, which blocks its readers. It returns the path.
func (h *backupHost) hangingFile(name string) string {
	h.t.Helper()
	path := filepath.Join(h.etc, name)
	require.NoError(h.t, unix.Mkfifo(path, 0o600))
	h.t.Cleanup(func() { // A writer releases the readers.
		if pipe, err := os.OpenFile(path, os.O_RDWR, 0); err == nil {
			assert.NoError(h.t, pipe.Close())
		}
	})
	return path
}

func TestSlowEnvFileIsAwaited(t *testing.T) {
	lengthy.Skip(t)
	if ownprocess.Delegate(t) {
		return
	}
	h := newBackupHost(t)
	content := settings.LocationVariable + "=" + h.saveTo(t.TempDir()) + "\n"
	path := h.hangingFile(settings.EnvFile)
	written := make(chan error, 1)
	time.AfterFunc(2*time.Second, func() { written <- os.WriteFile(path, []byte(content), 0o600) })

	h.start(nil, exit.Unsafe, besideSnapshots)

	assert.NoError(t, <-written)
}

func TestHangingEnvFileStartsNoEmptyCluster(t *testing.T) {
	lengthy.Skip(t)
	if ownprocess.Delegate(t) {
		return
	}
	h := newBackupHost(t)
	path := h.hangingFile(settings.EnvFile)

	h.start(nil, exit.Write, "cannot read "+path)

	assert.NoDirExists(t, filepath.Join(h.data, "member"))
}

func TestHangingEnvFileStopsNoRestart(t *testing.T) {
	lengthy.Skip(t)
	if ownprocess.Delegate(t) {
		return
	}
	h := newBackupHost(t)
	h.start(nil, exit.Done, "seeded")
	path := h.hangingFile(settings.EnvFile)

	out := h.start(nil, exit.Done, "already initialised")

	assert.Contains(t, out, "cannot read "+path)
	assert.Contains(t, out, "if all disks are lost: stop (31)")
}

// The file of another installer decides whether the host's snapshots are those of this etcd.
func TestHangingFileOfEtcdStartsNoEmptyCluster(t *testing.T) {
	lengthy.Skip(t)
	if ownprocess.Delegate(t) {
		return
	}
	h := newBackupHost(t)
	h.saveTo(h.packaged)
	require.NoError(t, os.Remove(filepath.Join(h.etc, "etcd.yaml")))
	h.hangingFile("etcd.conf")

	h.start(nil, exit.Unsafe, besideSnapshots, "--config-file="+filepath.Join(h.etc, "second.yaml"))
}

func TestUnreadableEnvFileStartsNoEmptyCluster(t *testing.T) {
	if ownprocess.Delegate(t) {
		return
	}
	h := newBackupHost(t)
	path := filepath.Join(h.etc, settings.EnvFile)
	require.NoError(t, os.Symlink(path, path))

	h.start(nil, exit.Write, "cannot read "+path)

	assert.NoDirExists(t, filepath.Join(h.data, "member"))
}

func TestVerifyShowsUnreadableEnvFile(t *testing.T) {
	if ownprocess.Delegate(t) {
		return
	}
	h := newBackupHost(t)
	h.start(nil, exit.Done, "seeded")
	path := filepath.Join(h.etc, settings.EnvFile)
	require.NoError(t, os.Symlink(path, path))

	runWith(t, h.etc, nil, exit.Done, "cannot read "+path, "verify", "--config-file="+filepath.Join(h.etc, "etcd.yaml"), h.source())
}
