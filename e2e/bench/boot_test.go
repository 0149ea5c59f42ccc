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
			c := newCluster(b, 3, o)
			bin.compare(b, func(etcdinit string) sample {
				defer c.wipe(c.members...)
				began := time.Now()
				c.boot(etcdinit)
				return took(time.Since(began))
			}, variant{"stock", func() sample {
				defer c.wipe(c.members...)
				began := time.Now()
				for _, h := range c.members {
					c.startStock(h, "new")
				}
				c.Healthy(c.members...)
				return took(time.Since(began))
			}})
		})
	}
}

// BenchmarkBootWithCorruptCheck is BenchmarkBoot with etcd's initial corruption check, as kubespray sets
// it. etcdinit runs as the prefix of stock etcd's command line.
func BenchmarkBootWithCorruptCheck(b *testing.B) {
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
