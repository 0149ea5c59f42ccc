package recovery

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/testkit/golden"
	"github.com/etcdinit/etcdinit/seed"
)

// TestGolden shows the hints that can cost data if their condition is wrong.
func TestGolden(t *testing.T) {
	etcd, err := etcdconf.Load("", nil, []string{
		"ETCD_NAME=a", "ETCD_DATA_DIR=/data", "ETCD_INITIAL_CLUSTER=a=http://a:2380", "ETCD_ENABLE_V2=true",
	})
	require.NoError(t, err)
	stored := []seed.Member{{Name: "a", PeerURLs: []string{"http://a:2380"}}, {Name: "b", PeerURLs: []string{"http://b:2380"}}}
	core, logs := observer.New(zap.WarnLevel)
	var r newestDisk
	r.Node.Etcd = etcd
	r.Node.Discovery.List = stored[:1]
	r.Node.Log = zap.New(core)

	refusal := exit.Describe(r.refuseStaleInitialCluster(stored))
	r.warnOfV2Keys(nil)

	require.Equal(t, 1, logs.Len())
	warning := logs.All()[0]
	golden.Compare(t, "testdata/hints.golden", fmt.Sprintf("%s\n%s\n%v\n", refusal.Text(), warning.Message, warning.ContextMap()))
}
