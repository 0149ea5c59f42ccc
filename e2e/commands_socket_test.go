//go:build e2e

package e2e

import (
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

func TestCommandsUseTheOnlySocket(t *testing.T) {
	t.Parallel()
	c := newCluster(t, shape{size: 1, family: "4"})
	h := c.hosts[0]
	h.Write("etcd.yaml", "data-dir: "+c.Home+"/data\nlisten-client-urls: unix://"+c.Home+"/etcd.sock\n"+
		"advertise-client-urls: http://localhost:2379\n")
	h.MustRun("mkdir", "snapshots")
	h.Etcd(lab.Newest, "--config-file", "etcd.yaml").WaitLog("ready to serve client requests", time.Minute)
	wantEnd(t, h.Run(etcdinit, "members", "--config-file=etcd.yaml"), 0, "leader")
	wantEnd(t, h.Run(etcdinit, "snapshot", "save", "snapshots", "--config-file=etcd.yaml"), 0, "saved")
}
