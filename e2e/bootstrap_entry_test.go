//go:build e2e

package e2e

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// TestStoredEntryKeepsWorking has single members whose data a new cluster would not get from their settings.
// They restart, recover and restore all the same.
func TestStoredEntryKeepsWorking(t *testing.T) {
	forEveryChange(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		storedURL, list string
		emptyStatus     int // of a start on an empty disk
		forecast        string
	}{
		"default list": {
			storedURL: "http://localhost:2380", list: "default=http://localhost:2380",
			forecast: "if all disks are lost: start an empty cluster",
		},
		"NAT": {
			storedURL: "http://192.0.2.99:2380", list: "m1=http://192.0.2.99:2380", emptyStatus: 20,
			forecast: "if all disks are lost: stop (20); cause: initial-cluster lists this member at http://192.0.2.99:2380",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, shape{size: 1, family: "4"})
			h := c.hosts[0]
			etcd := c.Tool("etcd-" + lab.Newest)
			n := bootNode{host: h, name: h.Name, advertised: []string{tt.storedURL}}
			first := h.Start(etcd, n.flags()...)
			c.Healthy(h)
			h.Put("key", "value")
			h.Etcdctl("snapshot", "save", "saved.db")
			clusterID, _ := askPeerPort(t, h)
			first.Stop()

			n.advertised = []string{"http://" + h.Addr4().String() + ":2380"}
			n.list = []string{tt.list}
			serve := func(flags ...string) (log string) {
				p := h.Start(etcdinit, slices.Concat([]string{"exec"}, flags, []string{"--", etcd}, n.flags())...)
				defer p.Stop()
				c.Healthy(h)
				assert.Equal(t, "value", h.Get("key"))
				return p.Log()
			}
			assert.Contains(t, serve(), tt.forecast)
			withRestore := h.MustRun(etcdinit, append([]string{"init", "-o=json", "--restore-snapshot=saved.db"}, n.flags()...)...)
			assert.NotContains(t, withRestore, `"risks"`)

			h.MustRun(etcdinit, append([]string{"rescue", "--rebirth", "--old-cluster", clusterID, "--etcd", etcd}, n.flags()...)...)
			serve()

			h.Wipe("data")
			serve("--restore-snapshot=saved.db")

			h.Wipe("data")
			h.WantStatus(tt.emptyStatus, etcdinit, append([]string{"init", "--dry-run"}, n.flags()...)...)
			h.WantStatus(tt.emptyStatus, etcdinit, append([]string{"init"}, n.flags()...)...)
			h.MustRun(etcdinit, append([]string{"init", "--size=1"}, n.flags()...)...)
		})
	}
}
