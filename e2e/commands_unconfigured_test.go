//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// TestCommandsWithoutConfiguration checks that a failure at etcd's default URL is blamed on the missing
// configuration, and that no other failure is.
func TestCommandsWithoutConfiguration(t *testing.T) {
	t.Parallel()
	c := newCluster(t, shape{size: 1})
	host := c.hosts[0]
	fails := func(command string, wantHint bool) {
		t.Helper()
		r := host.Run(etcdinit, strings.Fields(command+" --timeout=2s")...)
		_, failure, _ := strings.Cut(r.Stderr, "etcdinit: ")
		_, hints, _ := strings.Cut(failure, "hint: ")
		first, _, _ := strings.Cut(hints, "\n")
		hasHint := strings.Contains(first, "no configuration") && strings.Contains(first, "--config-file")
		if r.Status == 0 || hasHint != wantHint {
			t.Errorf("%s: status %d, want the hint %t:\n%s", command, r.Status, wantHint, r.Stderr)
		}
	}
	for _, command := range []string{"members", "members remove m9", "defrag", "snapshot save .", "auth enable --password=secret"} {
		fails(command, true)
	}
	fails("members --endpoints=http://localhost:2379", false)
	fails("members --data-dir=data", false)

	c.CoreDNS(c.dns, c.zone)
	c.init()
	c.start(lab.Newest)
	fails("members remove m1", false)
}
