//go:build e2e

package e2e

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

func TestTroubleshootingPage(t *testing.T) {
	t.Parallel()
	page := pagetest.Read(t, "../docs/troubleshooting.md")
	c := newCluster(t, shape{size: 1, family: "4"})
	c.resize(c.Nodes("etcd-", 1, 3))
	c.CoreDNS(c.dns, c.zone)
	c.Each(c.hosts, func(h *lab.Host) { h.MustRun(etcdinit, c.initArgs()...) })
	procs := c.start(lab.Newest)

	c.hosts[0].Put("key", "value")
	revision := strconv.FormatInt(c.SameHash(c.hosts...), 10)
	compare := strings.ReplaceAll(page.Block("compare"), "REVISION", revision)
	var hashes []string
	for _, h := range c.hosts {
		columns := strings.Split(h.Etcdctl(strings.Fields(compare)[1:]...), ", ")
		require.Greater(t, len(columns), 1)
		assert.Regexp(t, `^\d+$`, columns[1])
		hashes = append(hashes, columns[1])
	}
	assert.Len(t, slices.Compact(hashes), 1)

	procs[2].Kill()
	c.hosts[2].Wipe("data")
	refusal := c.hosts[2].WantStatus(42, etcdinit, c.initArgs("--log-format=console")...).Stderr
	refusal = strings.ReplaceAll(refusal, c.Home+"/data", "/var/lib/etcd/default")
	varies := regexp.MustCompile(`[0-9a-f]{12,16}|3\.\d+\.\d+`)
	for line := range strings.SplitSeq(page.Block("status-42"), "\n") {
		line = strings.TrimSuffix(line, "…")
		assert.Contains(t, varies.ReplaceAllString(refusal, ""), varies.ReplaceAllString(line, ""))
	}
}
