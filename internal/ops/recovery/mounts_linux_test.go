package recovery

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/testkit/exittest"
)

// makeMountPoint mounts a directory on itself.
func makeMountPoint(t *testing.T, dir string) {
	t.Helper()
	if err := syscall.Mount(dir, dir, "", syscall.MS_BIND, ""); err != nil {
		t.Skipf("cannot mount here: %v", err)
	}
	t.Cleanup(func() { assert.NoError(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
}

func TestMountStopsTheReplacement(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"member", "member/wal", "member/snap"} {
		t.Run(dir, func(t *testing.T) {
			t.Parallel()
			n := newNodes(t, 1)[0]
			request := seedForRestore(t, n)
			mount := filepath.Join(n.data, dir)
			makeMountPoint(t, mount)
			cause := mount + " is a mount point"
			surveys := 0
			dryRun := Options{Node: n.config(t, labTime), Quorum: QuorumOptions{OnSurvey: func(Survey) { surveys++ }}}
			confirmed := Options{Node: n.config(t, labTime), OldCluster: request.Cluster, Quorum: ignoreSurvey()}

			_, err := Run(t.Context(), confirmed)
			exittest.WantRefusal(t, err, exit.Config, "configuration", cause)
			_, err = request.Preview(time.Now(), confirmed)
			exittest.WantRefusal(t, err, exit.Config, "configuration", cause)
			_, err = RestoreInPlace(t.Context(), confirmed, request, time.Now())
			exittest.WantRefusal(t, err, exit.Config, "configuration", cause)
			assert.Equal(t, "skipped: the old data cannot be moved aside", ifNeeded(t.Context(), confirmed))

			// A dry run still reports the disk.
			_, err = Run(t.Context(), dryRun)
			require.NoError(t, err)
			assert.Equal(t, 1, surveys)
			assert.Equal(t, "skipped: enough members have their data for a quorum", ifNeeded(t.Context(), dryRun))
		})
	}
}

func TestCoveredMountIsNoObstacle(t *testing.T) {
	t.Parallel()
	r := run{dataDir: t.TempDir()}
	require.NoError(t, os.Mkdir(r.memberDir(), 0o700))
	makeMountPoint(t, r.memberDir())
	require.Error(t, r.checkNoMounts())

	makeMountPoint(t, r.dataDir)

	assert.NoError(t, r.checkNoMounts())
}

func TestMoveDownCommandKeepsTheDataAndTheCommit(t *testing.T) {
	t.Parallel()
	r := run{Options: Options{RequireMark: "marker"}, dataDir: t.TempDir()}
	for _, file := range []string{"member/snap/db", "member/wal/0.wal", "member/marker", "member/lost+found/1", "recovery/seed"} {
		path := filepath.Join(r.dataDir, file)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, nil, 0o600))
	}
	command, err := r.moveDownCommand(filepath.Join(r.dataDir, "recovery"))
	require.NoError(t, err)

	output, err := exec.CommandContext(t.Context(), "sh", "-c", command).CombinedOutput()

	require.NoError(t, err, "%s", output)
	for _, file := range []string{"member/snap/db", "member/wal/0.wal", "marker", "lost+found/1", "recovery/seed"} {
		assert.FileExists(t, filepath.Join(r.memberDir(), file))
	}
}
