//go:build e2e

package bench

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// BenchmarkBoot measures the time from empty disks to three healthy members, against stock etcd
// with static flags.
func BenchmarkBoot(b *testing.B) {
	bin := build(b)
	// The random delay of etcd's first election, 1 to 10 heartbeats, is most of a boot. The case with
	// a short heartbeat makes etcdinit's own share visible.
	cases := []options{{version: lab.Newest, heartbeat: 10}}
	for _, version := range lab.Since("3.5") {
		cases = append(cases, options{version: version, heartbeat: 100}, options{version: version, heartbeat: 100, byAddress: true})
	}
	for _, o := range cases {
		urls := "names"
		if o.byAddress {
			urls = "addresses"
		}
		b.Run(fmt.Sprintf("etcd=%s/urls=%s/heartbeat=%dms", o.version, urls, o.heartbeat), func(b *testing.B) {
			newCluster(b, 3, o).compareBoots(bin, 0)
		})
	}
	// Stock members wait for each other only if they start together.
	b.Run("etcd="+lab.Newest+"/apart=300ms", func(b *testing.B) {
		newCluster(b, 3, options{version: lab.Newest, heartbeat: 100}).compareBoots(bin, 300*time.Millisecond)
	})
}

// compareBoots starts the members the given time apart, and measures from the last start.
func (c *cluster) compareBoots(bin binaries, apart time.Duration) {
	c.b.Helper()
	measure := func(start func(h *lab.Host)) sample {
		defer c.wipe(c.members...)
		lastStart := time.Now().Add(time.Duration(len(c.members)-1) * apart)
		c.Each(c.members, func(h *lab.Host) {
			<-time.After(time.Duration(slices.Index(c.members, h)) * apart)
			start(h)
		})
		c.Healthy(c.members...)
		return took(time.Since(lastStart))
	}
	bin.compare(c.b, func(etcdinit string) sample {
		return measure(func(h *lab.Host) { c.start(etcdinit, h) })
	}, variant{"stock", func() sample {
		return measure(func(h *lab.Host) { c.startStock(h, "new") })
	}})
}

// BenchmarkBootWithExec is BenchmarkBoot with "etcdinit exec" before stock etcd's command line. That line has
// the initial corruption check, as kubespray's does, which neither variant runs at a first boot.
func BenchmarkBootWithExec(b *testing.B) {
	bin := build(b)
	for _, version := range lab.Since("3.5") {
		check := "--feature-gates=InitialCorruptCheck=true"
		if version == "3.5" {
			check = "--experimental-initial-corrupt-check"
		}
		b.Run("etcd="+version, func(b *testing.B) {
			c := newCluster(b, 3, options{version: version, heartbeat: 100})
			boot := func(prefix ...string) sample {
				defer c.wipe(c.members...)
				began := time.Now()
				for i, h := range c.members {
					command := slices.Concat(prefix, []string{c.Tool("etcd-" + version), check}, c.StockArgs(h, c.members, "data", "new"))
					c.etcd[i] = h.Start(command[0], command[1:]...)
				}
				c.Healthy(c.members...)
				return took(time.Since(began))
			}
			bin.compare(b, func(etcdinit string) sample { return boot(etcdinit, "exec", "--") },
				variant{"stock", func() sample { return boot() }})
		})
	}
}
