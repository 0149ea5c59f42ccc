package launch

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/testkit/golden"
)

// TestGolden shows the hints that can cost data if their condition is wrong.
func TestGolden(t *testing.T) {
	dir := t.TempDir()
	etcd, err := etcdconf.Load("", nil, []string{"ETCD_DATA_DIR=" + dir})
	require.NoError(t, err)
	u := Unchecked{Etcd: etcd, Obstacle: "discovery", EmptyDiskSetting: "--restore-snapshot", WithoutSetting: "exec without that flag"}
	text := exit.Describe(u.CheckEmptyDisk(t.Context())).Text()
	golden.Compare(t, "testdata/hints.golden", strings.ReplaceAll(text, dir, "/data"))
}
