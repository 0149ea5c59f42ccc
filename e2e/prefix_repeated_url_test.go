//go:build e2e

package e2e

import (
	"testing"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

func TestRepeatedAdvertisedURLs(t *testing.T) {
	t.Parallel()
	c := newCluster(t, shape{size: 1, family: "4"})
	c.Script(c.dns, c.zone.Answer)
	h := c.hosts[0]
	peer := c.URL(h, 2380)
	client := c.URL(h, 2379)
	h.Start(etcdinit, "exec", "--size=1", "--", c.Tool("etcd-"+lab.Newest), "--name=m1", "--data-dir=data",
		"--listen-peer-urls=http://0.0.0.0:2380", "--listen-client-urls=http://0.0.0.0:2379", "--initial-cluster=m1="+peer,
		"--initial-advertise-peer-urls="+peer+","+peer,
		"--advertise-client-urls="+client+","+client+",http://M1.example.org:2379")
	c.Healthy(h)
}
