//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/base/etcdversion"
	"github.com/etcdinit/etcdinit/internal/testkit/ci"
)

// TestReplaceWithANewerEtcd: a cluster that is newer than the linked library gets its member back
// with a copied database. With a minor that etcdinit does not know, the warning comes before the
// removal, and the data is left to etcd.
func TestReplaceWithANewerEtcd(t *testing.T) {
	ci.OnlyIn(t, ci.Matrix)
	t.Parallel()
	unknown := etcdversion.OfMinor(etcdversion.NewestMinor + 1).String()
	for declared, words := range map[string][]string{
		lab.Prerelease + ".0": {"removed", "copied the database"},
		unknown + ".0":        {"the last minor that this etcdinit knows", "removed", "does not know its database"},
	} {
		t.Run(declared, func(t *testing.T) {
			c := newCluster(t, shape{size: 3, family: "4"})
			c.CoreDNS(c.dns, c.zone)
			c.init()
			procs := c.start(lab.Prerelease)
			c.fill()
			c.clusterVersion(lab.Prerelease)
			lost := c.hosts[2]
			procs[2].Kill()
			lost.Wipe("data", "run.yaml")
			res := lost.Run(etcdinit, c.joinArgs("replace", "--replace-after=1s", "--etcd-version", declared)...)
			wantEnd(t, res, 0)
			rest := res.Stderr
			for _, word := range words {
				var found bool
				if _, rest, found = strings.Cut(rest, word); !found {
					t.Fatalf("want %q in this order:\n%s", words, res.Stderr)
				}
			}
			lost.Etcd(lab.Prerelease, "--config-file", "run.yaml")
			lost.MustRun(etcdinit, "promote", "--wait", "--config-file", "etcd.yaml")
			c.SameHash(c.hosts...)
		})
	}
}
