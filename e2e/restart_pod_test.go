//go:build e2e

package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// A peer that looked up the pod's address before its record exists would cache the negative answer.
func TestRestartedPodAwaitsItsRecord(t *testing.T) {
	forEveryChange(t)
	t.Parallel()
	const service = "etcd.prod.svc.cluster.local"
	c := newCluster(t, shape{size: 3, family: "4"})
	c.withoutSRV()
	zone := lab.NewZone(service, 0).SRV("_etcd-server", 2380, c.hosts...).Addrs(c.hosts...)
	dns := c.Script(c.dns, zone.Answer)
	c.init("--discovery=srv://" + service)
	c.start(lab.Newest)[0].Stop()
	pod := c.hosts[0]
	pod.MustRun("sh", "-c", `echo "$0" >/etc/hosts`, fmt.Sprint(pod.Addr4(), " ", zone.FQDN(pod), " ", pod.Name))
	dns.Answer(lab.NewZone(service, 0).SRV("_etcd-server", 2380, c.hosts[1:]...).Addrs(c.hosts[1:]...).Answer)

	restart := pod.Start(etcdinit, c.initArgs("--discovery=srv://"+service)...)
	restart.WaitLog("waiting: this pod's DNS record", time.Minute)
	dns.Answer(zone.Answer)

	assert.Zero(t, restart.Wait(time.Minute))
}
