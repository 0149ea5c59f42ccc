package app

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/testkit/etcdtest"
	"github.com/etcdinit/etcdinit/internal/testkit/freeport"
	"github.com/etcdinit/etcdinit/seed"
)

// outdatedPeerPort serves a member list from before a removal, and returns its URL.
func outdatedPeerPort(t *testing.T, cluster types.ID, members []seed.Member) string {
	t.Helper()
	var list []map[string]any
	for _, m := range members {
		list = append(list, map[string]any{
			"id": uint64(m.ID), "name": m.Name, "peerURLs": m.PeerURLs, "clientURLs": m.ClientURLs,
		})
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Etcd-Cluster-Id", cluster.String())
		assert.NoError(t, json.NewEncoder(w).Encode(list))
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// Without a discovery source, the members that remain after a removal look like a complete cluster.
func TestMembersOnARemovedHost(t *testing.T) {
	cfg := etcdtest.Empty(t, "survivor")
	etcd := etcdtest.Bootstrap(t, cfg)[0].Server
	cluster := etcd.Cluster().ID()
	endpoint := cfg.ListenClientUrls[0].String()
	removed := seed.Member{ID: 0xdead, Name: "removed", PeerURLs: []string{freeport.URL(t)}, IsLearner: true}
	before := []seed.Member{removed, {
		ID: etcd.MemberID(), Name: cfg.Name,
		PeerURLs: []string{cfg.AdvertisePeerUrls[0].String()}, ClientURLs: []string{endpoint},
	}}

	oldData := filepath.Join(t.TempDir(), "data")
	plan, err := seed.NewJoiner(seed.Spec{DataDir: oldData}, seed.Joined{ClusterID: cluster, Self: removed, Members: before})
	require.NoError(t, err)
	require.NoError(t, plan.Apply(t.Context(), zap.NewNop()))
	initialCluster := "removed=" + removed.PeerURLs[0] + ",survivor=" + outdatedPeerPort(t, cluster, before)
	closed := freeport.URL(t)

	for name, tt := range map[string]struct {
		dataDir, listen, advertise string
		flag                       string
		want                       exit.Status
	}{
		"an empty disk":       {dataDir: t.TempDir(), listen: closed, advertise: closed, want: exit.Disagree},
		"its old data":        {dataDir: oldData, listen: closed, advertise: closed, want: exit.Disagree},
		"a shared client URL": {dataDir: oldData, listen: closed, advertise: endpoint, want: exit.Disagree},
		"with endpoints": {
			dataDir: oldData, listen: closed, advertise: closed, flag: "--endpoints=" + endpoint, want: exit.Done,
		},
		"a survivor with outdated peer URLs": {dataDir: cfg.Dir, listen: endpoint, advertise: endpoint, want: exit.Done},
		"a survivor whose data is not found": {dataDir: t.TempDir(), listen: endpoint, advertise: endpoint, want: exit.Done},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			writeFiles(t, dir, map[string]string{"etcd.yaml": fmt.Sprintf(
				"name: removed\ninitial-cluster: %s\ndata-dir: %s\nlisten-client-urls: %s\nadvertise-client-urls: %s\n",
				initialCluster, tt.dataDir, tt.listen, tt.advertise)})
			args := []string{"members", "--config-file", filepath.Join(dir, "etcd.yaml")}
			if tt.flag != "" {
				args = append(args, tt.flag)
			}

			out := runOn(t, dir, tt.want, args...)

			if tt.want != exit.Done {
				assert.Contains(t, out, "the cluster no longer lists this node")
				assert.Contains(t, out, "if this node is being replaced")
			}
		})
	}
}
