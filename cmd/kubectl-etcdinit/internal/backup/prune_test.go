package backup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

func TestCouldPrune(t *testing.T) {
	t.Parallel()
	now := time.Now()
	chosen := output.SnapshotFile{Name: "chosen", Time: now.Add(-48 * time.Hour)}
	files := output.Listing{
		Snapshots: []output.SnapshotFile{{Name: "older"}, chosen, {Name: "newer"}}, OtherFiles: []output.SnapshotFile{{Name: "other"}},
	}
	assert.False(t, retention{}.couldPrune(files, chosen, now))
	assert.False(t, retention{keep: 4}.couldPrune(files, chosen, now))
	assert.True(t, retention{keep: 3}.couldPrune(files, chosen, now))
	assert.False(t, retention{keep: 1}.couldPrune(files, files.OtherFiles[0], now))
	assert.False(t, retention{keep: 1, keepFor: parseDays("7d")}.couldPrune(files, chosen, now))
	assert.True(t, retention{keepFor: parseDays("2d1h")}.couldPrune(files, chosen, now))
}

func TestRetentionFromVariables(t *testing.T) {
	t.Parallel()
	fromSecret := []core.EnvFromSource{{SecretRef: &core.SecretEnvSource{}}}
	for _, test := range []struct {
		container core.Container
		want      retention
	}{
		{container: core.Container{}, want: retention{}},
		{container: core.Container{Env: []core.EnvVar{{Name: "ETCDINIT_KEEP", Value: "24"}}}, want: retention{keep: 24}},
		{container: core.Container{Env: []core.EnvVar{{Name: "ETCDINIT_KEEP", ValueFrom: &core.EnvVarSource{}}}}, want: retention{keep: 1}},
		{container: core.Container{EnvFrom: fromSecret}, want: retention{keep: 1}},
		{container: core.Container{EnvFrom: fromSecret, Env: []core.EnvVar{{Name: "ETCDINIT_KEEP"}}}, want: retention{}},
	} {
		b := &podspec.BackupJob{Job: &podspec.Job{CronJob: &batch.CronJob{}}}
		b.Template().Spec.Containers = []core.Container{test.container}
		assert.Equal(t, test.want, readRetention(t.Context(), nil /* cluster */, b))
	}
}
