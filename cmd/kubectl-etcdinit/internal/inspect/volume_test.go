package inspect

import (
	"testing"

	"github.com/stretchr/testify/assert"
	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
)

func TestSelectNewData(t *testing.T) {
	t.Parallel()
	for walDir, want := range map[string][]string{"": nil, "/data/member/wal": nil, "/wal": {"--wal-dir=/wal/.new"}} {
		own := core.EnvVar{Name: "ETCDINIT_LOG_FORMAT", Value: "json"}
		c := core.Container{Env: []core.EnvVar{{Name: "ETCD_CONFIG_FILE"}, own}, EnvFrom: []core.EnvFromSource{{}}}
		selectNewData(output.Disk{DataDir: "/data", WALDir: walDir, Rebirth: "/data/.new"})(&c)
		args := append([]string{"inspect", "--output=json", "--data-dir=/data/.new/data"}, want...)
		assert.Equal(t, core.Container{Args: args, Env: []core.EnvVar{own}}, c)
	}
}
