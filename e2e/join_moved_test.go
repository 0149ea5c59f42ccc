//go:build e2e

package e2e

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// TestReplaceAfterMove moves a stock cluster from names to addresses without a restart, and deletes the names.
// The voters still advertise them when a disk is lost.
func TestReplaceAfterMove(t *testing.T) {
	forEveryChange(t)
	t.Parallel()
	const warning = "voters advertise peer URLs that the cluster does not list"
	for _, feed := range []string{"auto", "off"} {
		t.Run("feed "+feed, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, shape{size: 3, family: "4"})
			dns := c.Script(c.dns, c.zone.Answer)
			u := &stockUnits{c, unitStyle{version: lab.Newest}, map[*lab.Host]map[string]string{}, map[*lab.Host]*lab.Proc{}}
			for _, h := range c.hosts {
				u.install(h, c.hosts, "new")
				u.settings[h]["advertise-client-urls"] = h.Endpoint()
				u.start(h)
			}
			c.Healthy(c.hosts...)
			voters := c.hosts[:2]
			lost := c.hosts[2]
			lost.Put("before", "the move")
			formerURL := c.URL(voters[0], 2380)
			c.ByAddress = true
			for _, h := range c.hosts {
				u.change(h, "update", c.idOf(h, h), "--peer-urls="+c.URL(h, 2380))
				u.install(h, c.hosts, "new")
			}
			dns.Answer(lab.NewZone("example.org", 0).Answer)

			lostID := c.idOf(lost, lost)
			u.procs[lost].Kill()
			lost.Wipe("data")
			replace := []string{etcdinit, "exec", "--if-running=replace", "--replace-after=0s", "--feed=" + feed, "--"}
			p := u.start(lost, replace...)
			p.WaitLog("released: etcd may start", time.Minute)
			if feed == "off" { // The warning's steps end the wait.
				assert.Contains(t, p.Log(), warning)
				assert.Contains(t, p.Log(), formerURL)
				for _, h := range voters {
					u.procs[h].Stop()
					u.start(h)
					c.Healthy(voters...)
				}
				p.Kill()
				u.start(lost, replace...)
			} else {
				assert.NotContains(t, p.Log(), warning)
			}
			c.votes(voters[0], lost.Name, lostID, time.Minute)
			c.Healthy(c.hosts...)
			assert.Equal(t, "the move", lost.Get("before"))
		})
	}
}
