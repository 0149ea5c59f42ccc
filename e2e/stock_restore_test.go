//go:build e2e

package e2e

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// TestRestoredByEtcdctl34: that tool leaves the old members in the database. A copy of a cluster starts
// and restarts behind the prefix, while the original still runs at the addresses of those members.
func TestRestoredByEtcdctl34(t *testing.T) {
	t.Parallel()
	c := newCluster(t, shape{size: 3, family: "4"})
	c.ByAddress = true
	for _, h := range c.hosts {
		h.Etcd("3.4", c.StockArgs(h, c.hosts, "data", "new")...)
	}
	c.Healthy(c.hosts...)
	c.hosts[0].Put("key", "saved")

	h, etcdctl := c.Node("copy"), c.Tool("etcd-3.4/etcdctl")
	h.MustRun(etcdctl, "--endpoints", c.hosts[0].Endpoint(), "snapshot", "save", "snapshot.db")
	h.MustRun(etcdctl, "snapshot", "restore", "snapshot.db", "--data-dir", "data", "--name", h.Name,
		"--initial-cluster", h.Name+"="+c.URL(h, 2380), "--initial-advertise-peer-urls", c.URL(h, 2380))
	for range 2 {
		etcd := h.Start(etcdinit, slices.Concat([]string{"exec", "--", c.Tool("etcd-3.4")}, c.StockArgs(h, []*lab.Host{h}, "data", "new"))...)
		c.Healthy(h)
		if got := h.Get("key"); got != "saved" {
			t.Errorf("the key is %q", got)
		}
		etcd.Stop()
		if strings.Contains(etcd.Log(), "some peers run cluster") {
			t.Errorf("the original cluster was asked:\n%s", etcd.Log())
		}
	}
}
