package recovery

import (
	"fmt"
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

func bindMount(t *testing.T, source, target string) {
	t.Helper()
	if err := syscall.Mount(source, target, "", syscall.MS_BIND, ""); err != nil {
		t.Skipf("cannot mount here: %v", err)
	}
	t.Cleanup(func() { assert.NoError(t, syscall.Unmount(target, syscall.MNT_DETACH)) })
}

func TestMountStopsTheReplacement(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"member", "member/wal", "member/snap"} {
		t.Run(dir, func(t *testing.T) {
			t.Parallel()
			n := newNodes(t, 1)[0]
			request := seedForRestore(t, n)
			mount := filepath.Join(n.data, dir)
			bindMount(t, mount, mount)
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
	bindMount(t, r.memberDir(), r.memberDir())
	require.Error(t, r.checkNoMounts())

	bindMount(t, r.dataDir, r.dataDir)

	assert.NoError(t, r.checkNoMounts())
}

func TestMountIsFoundThroughASymlink(t *testing.T) {
	t.Parallel()
	r := run{dataDir: filepath.Join(t.TempDir(), "link")}
	require.NoError(t, os.Symlink(t.TempDir(), r.dataDir))
	require.NoError(t, os.Mkdir(r.memberDir(), 0o700))
	bindMount(t, r.memberDir(), r.memberDir())

	assert.ErrorContains(t, r.checkNoMounts(), r.memberDir()+" is a mount point")
}

// An older file may have fewer voters, and would let a damaged disk restore without a quorum of them.
func TestUnreadableRaftSnapshotIsNotSkipped(t *testing.T) {
	t.Parallel()
	n := &node{data: t.TempDir()}
	dir := filepath.Join(n.data, "member", "snap")
	require.NoError(t, os.MkdirAll(dir, 0o700))
	n.saveRaftSnapshot(t, 1, 1)
	n.saveRaftSnapshot(t, 2, 1, 2, 3)
	const failsWithEIO = "/proc/self/mem" // Nothing is mapped at offset 0.
	bindMount(t, failsWithEIO, filepath.Join(dir, "0000000000000002-0000000000000002.snap"))

	_, err := votersInRaftSnapshot(n.data)

	assert.Equal(t, exit.Write, exit.Of(err), err)
}

func TestMoveDownCommandKeepsTheDataAndTheCommit(t *testing.T) {
	t.Parallel()
	r := run{RequireMark: "marker", dataDir: t.TempDir()}
	for _, file := range []string{"member/snap/db", "member/wal/0.wal", "member/marker", "member/lost+found/1", "recovery/seed"} {
		path := filepath.Join(r.dataDir, file)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, nil, 0o600))
	}
	command, err := r.moveDownCommand(filepath.Join(r.dataDir, "recovery"))
	require.NoError(t, err)
	assert.Contains(t, command, fmt.Sprintf("chown %d:%d ", os.Geteuid(), os.Getegid()), "etcd could not enter a directory of root")

	output, err := exec.CommandContext(t.Context(), "sh", "-c", command).CombinedOutput()

	require.NoError(t, err, "%s", output)
	for _, file := range []string{"member/snap/db", "member/wal/0.wal", "marker", "lost+found/1", "recovery/seed"} {
		assert.FileExists(t, filepath.Join(r.memberDir(), file))
	}
}
