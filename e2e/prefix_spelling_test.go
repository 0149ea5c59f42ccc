//go:build e2e

package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// TestListInOtherSpellings has a list with capitals, the long form of IPv6, and a final dot.
func TestListInOtherSpellings(t *testing.T) {
	t.Parallel()
	c := newCluster(t, shape{size: 3})
	c.Script(c.dns, c.zone.Answer)
	spelling := strings.NewReplacer(
		"m1.example.org", "M1.Example.org",
		"m2.example.org", "["+c.hosts[1].Addr6().StringExpanded()+"]",
		"m3.example.org", "m3.example.org.")
	etcd := func(h *lab.Host, dir string) []string {
		command := []string{c.Tool("etcd-" + lab.Newest)}
		for _, arg := range c.StockArgs(h, c.hosts, dir, "new") {
			command = append(command, spelling.Replace(arg))
		}
		return command
	}
	procs := map[*lab.Host]*lab.Proc{}
	boot := func(dir string, prefix ...string) []lab.Member {
		for _, p := range procs {
			p.Kill()
		}
		for _, h := range c.hosts {
			procs[h] = h.Start("env", slices.Concat(prefix, etcd(h, dir))...)
		}
		c.Healthy(c.hosts...)
		c.hosts[0].Put("after", "all members have published")
		return c.hosts[0].Members()
	}

	stock := boot("stock")
	assert.Equal(t, stock, boot("stock", etcdinit, "exec", "--"), "a restart")
	assert.Equal(t, stock, boot("data", etcdinit, "exec", "--"), "a first boot")

	last := c.hosts[2]
	procs[last].Kill()
	asFirst := append([]string{"exec", "--"}, etcd(c.hosts[0], "data")...)
	last.WantStatus(43, etcdinit, asFirst...)

	last.Wipe("data")
	replace := []string{"exec", "--if-running=replace", "--replace-after=1s", "--restore-snapshot", t.TempDir() + "/", "--"}
	last.Start(etcdinit, append(replace, etcd(last, "data")...)...).WaitLog("ready to serve client requests", 2*time.Minute)
	c.hosts[0].Put("after", "the new member has published")
	replaced := c.hosts[0].Members()[2]
	assert.NotEqual(t, stock[2].ID, replaced.ID)
	assert.Equal(t, stock[2].PeerURLs, replaced.PeerURLs)
}
