package recovery

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

// TestKubectlPlugin in internal/ops/recovery writes the file from recovery.Survey.
func TestVerdictMatchesEtcdinit(t *testing.T) {
	t.Parallel()
	content, err := os.ReadFile("../../testdata/verdicts.jsonl")
	require.NoError(t, err)
	require.NotEmpty(t, content)
	adviceForHosts := strings.NewReplacer(", so just start etcd there", "", " (then replace the lost members)", "",
		"\nif the peer URLs have changed, follow the output of a node that has data", "")
	for line := range strings.Lines(string(content)) {
		var want struct {
			Remains          output.Survey
			Verdict          string
			CanRestart       bool
			Cluster, AtLeast string
		}
		require.NoError(t, json.Unmarshal([]byte(line), &want))
		want.Verdict = adviceForHosts.Replace(want.Verdict)
		assert.Equal(t, want.Verdict, strings.Join(want.Remains.Verdict(), "\n"), line)
		assert.Equal(t, want.CanRestart, want.Remains.CanRestart(), line)
		if want.Cluster != "" {
			wantTask := podspec.Task{Container: podspec.RecoverContainer, OldCluster: want.Cluster, AtLeast: want.AtLeast}
			assert.Equal(t, wantTask, recoveryOf(want.Remains.NewestDisk().LogPosition), line)
		}
	}
}
