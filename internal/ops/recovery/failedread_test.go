package recovery

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// makeUnreadable replaces a file by a link that no system call can follow, not even as root.
func makeUnreadable(t *testing.T, path string) {
	t.Helper()
	require.NoError(t, os.RemoveAll(path))
	require.NoError(t, os.Symlink(strings.Repeat("x", 300), path))
}

// acceptSnapshot appends the record with which raft accepts the leader's snapshot at that index.
func acceptSnapshot(t *testing.T, dataDir string, index uint64) {
	t.Helper()
	log, err := wal.Open(zap.NewNop(), filepath.Join(dataDir, "member", "wal"), &walpb.Snapshot{})
	require.NoError(t, err)
	_, _, _, err = log.ReadAll()
	require.NoError(t, err)
	record := &walpb.Snapshot{Index: &index, Term: new(uint64(1)), ConfState: &raftpb.ConfState{Voters: []uint64{1}}}
	require.NoError(t, log.SaveSnapshot(record))
	require.NoError(t, log.Close())
}

// A disk that cannot be read reports nothing. Every member must take part, so no other disk can be chosen.
func TestUnreadableDiskStopsItsRecovery(t *testing.T) {
	t.Parallel()
	const received = "member/snap/0000000000000003.snap.db" // Only the check of a start reads it.
	quorum := func(t *testing.T, o Options) error {
		_, err := Run(t.Context(), o)
		return err
	}
	ifNeeded := func(t *testing.T, o Options) error {
		_, err := RunIfNeeded(t.Context(), o)
		return err
	}
	inPlace := func(t *testing.T, o Options) error {
		_, err := RestoreInPlace(t.Context(), o, Request{Cluster: o.OldCluster, RequestedAt: time.Now()}, time.Now())
		return err
	}
	for _, tt := range []struct {
		name string
		file string
		run  func(*testing.T, Options) error
	}{
		{name: "the database", file: "member/snap/db", run: quorum},
		{name: "the log", file: "member/wal/0000000000000000-0000000000000000.wal", run: quorum},
		{name: "a database from the leader", file: received, run: quorum},
		{name: "with --if-needed", file: received, run: ifNeeded},
		{name: "a restore in place", file: "member/snap/db", run: inPlace},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := newNodes(t, 3)[0]
			plan := n.plan(t)
			require.NoError(t, plan.Apply(t.Context(), nil))
			if tt.file == received {
				acceptSnapshot(t, n.data, 3)
			}
			path := filepath.Join(n.data, tt.file)
			makeUnreadable(t, path)

			err := tt.run(t, Options{Node: n.config(t, labTime), OldCluster: plan.ClusterID, Quorum: ignoreSurvey()})

			require.Equal(t, exit.Write, exit.Of(err), err)
			message := exit.Describe(err)
			assert.Equal(t, "cannot read "+path, message.Msg)
			assert.Contains(t, message.Hints, "try again, because the error may be temporary")
			assert.Empty(t, message.Commands)
		})
	}
}

func TestUnreadableLogIsNotADamagedOne(t *testing.T) {
	t.Parallel()
	n := newNodes(t, 1)[0]
	require.NoError(t, n.plan(t).Apply(t.Context(), nil))
	makeUnreadable(t, filepath.Join(n.data, "member", "wal"))

	_, err := clusterInLog(n.config(t, labTime).Etcd)

	assert.Equal(t, exit.Write, exit.Of(err))
}

func TestUnreadableRaftSnapshotIsNotMissing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "member"), 0o700))
	_, err := votersInRaftSnapshot(dir)
	require.NoError(t, err)

	makeUnreadable(t, filepath.Join(dir, "member", "snap"))
	_, err = votersInRaftSnapshot(dir)

	assert.Equal(t, exit.Write, exit.Of(err))
}

func TestExpiredRequestLeavesAnUnreadableDiskToTheStart(t *testing.T) {
	t.Parallel()
	n := newNodes(t, 1)[0]
	request := seedForRestore(t, n)
	makeUnreadable(t, filepath.Join(n.data, "member", "snap", "db"))

	_, err := RestoreInPlace(t.Context(), Options{Node: n.config(t, labTime)}, request, request.Expiry().Add(time.Second))

	assert.ErrorAs(t, err, new(*SkippedError))
}

// The commit may be that of a restore in place, so the run must neither finish it nor advise that.
func TestUnreadableCommitIsNotGuessed(t *testing.T) {
	t.Parallel()
	n, of := committedAlone(t)
	makeUnreadable(t, filepath.Join(n.within(t).data, "member", "snap", "db"))

	_, err := Run(t.Context(), Options{Node: n.config(t, labTime)})
	assert.Equal(t, exit.Write, exit.Of(err), err)

	_, err = Request{Cluster: of.ClusterID}.Preview(time.Now(), Options{Node: n.config(t, labTime)})
	assert.Equal(t, exit.Write, exit.Of(err), err)
}
