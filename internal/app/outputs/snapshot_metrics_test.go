package outputs

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/etcd/keyhash"
	"github.com/etcdinit/etcdinit/internal/ops/backup"
)

func TestVotersDifferedReadsThePreviousRun(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "snapshot.prom")
	assert.False(t, VotersDiffered(path))

	WriteSnapshotMetrics(path, &backup.Result{Comparison: keyhash.Comparison{Differ: true}}, zap.NewNop())
	assert.True(t, VotersDiffered(path))

	WriteSnapshotMetrics(path, &backup.Result{Comparison: keyhash.Comparison{Verdict: keyhash.AllAgree}}, zap.NewNop())
	assert.False(t, VotersDiffered(path))
}

func TestVotersDifferIsMissingIfUnknown(t *testing.T) {
	t.Parallel()
	const gauge = "\netcdinit_snapshot_voters_differ"
	metrics := func(c keyhash.Comparison) string { return string(encodeSnapshotMetrics(&backup.Result{Comparison: c})) }

	assert.Contains(t, metrics(keyhash.Comparison{Verdict: keyhash.AllAgree}), gauge+" 0\n")
	assert.Contains(t, metrics(keyhash.Comparison{Verdict: keyhash.NoVerdict, Differ: true}), gauge+" 1\n")
	assert.NotContains(t, metrics(keyhash.Comparison{Verdict: keyhash.NoVerdict}), gauge)
	assert.NotContains(t, metrics(keyhash.Comparison{}), gauge)
}
