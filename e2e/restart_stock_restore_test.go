//go:build e2e

package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/base/phrase"
)

// startStock starts an etcd that the test will replace by one behind the prefix. Healthy would take the end
// of a process from Host.Etcd for a failure.
func startStock(c *cluster, h *lab.Host, version string, args []string) *lab.Proc {
	return h.Start("env", append([]string{c.Tool("etcd-" + version)}, args...)...)
}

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

	// Once etcd has purged the log's first segment, the log no longer shows the restore.
	etcd := startStock(c, h, "3.4", append(c.StockArgs(h, []*lab.Host{h}, "data", "new"), "--snapshot-count=10"))
	c.Healthy(h)
	h.Write("value", strings.Repeat("x", 1400<<10))
	h.MustRun("sh", "-ec", "for i in $(seq 70); do "+etcdctl+" --endpoints "+h.Endpoint()+" put big < value; done")
	etcd.Stop()
	h.MustRun("rm", "data/member/wal/0000000000000000-0000000000000000.wal")
	h.Start(etcdinit, slices.Concat([]string{"exec", "--", c.Tool("etcd-3.4")}, c.StockArgs(h, []*lab.Host{h}, "data", "new"))...)
	c.Healthy(h)
}

// TestRestoredNodeByNode: each node is stopped, restored by etcdutl and started in turn. The first two
// serve while the third still runs the old cluster.
func TestRestoredNodeByNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, shape{size: 3, family: "4"})
	c.ByAddress = true
	var old []*lab.Proc
	for _, h := range c.hosts {
		old = append(old, startStock(c, h, "3.6", c.StockArgs(h, c.hosts, "data", "new")))
	}
	c.Healthy(c.hosts...)
	c.hosts[0].Put("key", "saved")
	first := c.hosts[0]
	first.MustRun(c.Tool("etcd-3.6/etcdctl"), "--endpoints", first.Endpoint(), "snapshot", "save", "snapshot.db")
	first.Put("key", "unwanted")

	members := phrase.List(c.hosts, ",", func(h *lab.Host) string { return h.Name + "=" + c.URL(h, 2380) })
	for i, h := range c.hosts[:2] {
		old[i].Kill()
		h.MustRun(c.Tool("etcd-3.6/etcdutl"), "snapshot", "restore", first.Path("snapshot.db"), "--data-dir", "restored",
			"--name", h.Name, "--initial-cluster", members, "--initial-advertise-peer-urls", c.URL(h, 2380))
		etcd := h.Start(etcdinit, slices.Concat([]string{"exec", "--", c.Tool("etcd-3.6")}, c.StockArgs(h, c.hosts, "restored", "new"))...)
		etcd.WaitLog("already initialised", 20*time.Second)
	}
	c.Healthy(c.hosts[:2]...)
	if got := first.Get("key"); got != "saved" {
		t.Errorf("the key is %q", got)
	}
}

// TestRestoredAloneBesideItsCluster: etcdutl restores one of three discovered nodes as the only member. It
// is refused while the other two serve, and starts once they are stopped.
func TestRestoredAloneBesideItsCluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, shape{size: 3, family: "4"})
	c.Script(c.dns, c.zone.Answer)
	c.init()
	procs := c.start("3.6")
	m3 := c.hosts[2]
	m3.Put("key", "saved")
	m3.Etcdctl("snapshot", "save", "snapshot.db")
	procs[2].Kill()
	m3.Wipe("data")
	m3.MustRun(c.Tool("etcd-3.6/etcdutl"), "snapshot", "restore", "snapshot.db", "--data-dir", "data", "--name", m3.Name,
		"--initial-cluster", m3.Name+"="+c.URL(m3, 2380), "--initial-advertise-peer-urls", c.URL(m3, 2380))
	wantEnd(t, m3.Run(etcdinit, c.initArgs()...), 43, "cluster-replaced")

	procs[0].Kill()
	procs[1].Kill()
	m3.MustRun(etcdinit, c.initArgs()...)
	m3.Etcd("3.6", "--config-file", "run.yaml")
	c.Healthy(m3)
	if got := m3.Get("key"); got != "saved" {
		t.Errorf("the key is %q", got)
	}
}
