//go:build e2e

package e2e

import (
	"strconv"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// A restart and verify refuse an etcd that skips a minor or is older than the data.
func TestRestartWithAnotherMinor(t *testing.T) {
	t.Parallel()
	c := newCluster(t, shape{size: 1})
	c.CoreDNS(c.dns, c.zone)
	c.init()
	etcd, h := c.start("3.5")[0], c.hosts[0]
	c.clusterVersion("3.5")
	etcd.Stop()
	for version, hint := range map[string]string{"3.7.0": "to 3.6, then to 3.7", "3.4.37": "install etcd 3.5"} {
		for _, args := range [][]string{c.initArgs(), {"verify", "--config-file", "etcd.yaml"}} {
			if r := h.WantStatus(20, etcdinit, append(args, "--etcd-version", version)...); !strings.Contains(r.Stderr, hint) {
				t.Errorf("%s with etcd %s: want %q in:\n%s", args[0], version, hint, r.Stderr)
			}
		}
		h.MustRun(etcdinit, c.initArgs("--etcd-version", version, "--restart-check", "off")...)
	}
	h.MustRun(etcdinit, c.initArgs("--etcd-version", "3.6.16")...)
}

// A log that was put back from an older copy is refused, also when it is too long for Inspect to read.
func TestRestartWithAnOlderLog(t *testing.T) {
	for _, version := range lab.Versions() {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, shape{size: 1})
			c.CoreDNS(c.dns, c.zone)
			c.init()
			h := c.hosts[0]
			write := func() {
				etcd := c.start(version)[0]
				c.Healthy(h)
				for i := range 15 {
					h.Put(strconv.Itoa(i), strings.Repeat("x", 100_000))
				}
				etcd.Stop()
				c.init()
			}
			write()
			h.MustRun("cp", "-a", "data/member/wal", "older")
			write()
			h.Wipe("data/member/wal")
			h.MustRun("mv", "older", "data/member/wal")
			if r := h.WantStatus(44, etcdinit, c.initArgs()...); !strings.Contains(r.Stderr, "the log is an older copy") {
				t.Errorf("want the cause in:\n%s", r.Stderr)
			}
			h.MustRun(etcdinit, c.initArgs("--restart-check", "off")...)
		})
	}
}
