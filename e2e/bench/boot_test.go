//go:build e2e

package bench

import (
	"fmt"
	"testing"
	"time"
)

// BenchmarkBoot measures the time from empty disks to three healthy members, against stock etcd
// with static flags.
func BenchmarkBoot(b *testing.B) {
	bin := build(b)
	// The random delay of etcd's first election, 1 to 10 heartbeats, is most of a boot. The case with
	// a short heartbeat makes etcdinit's own share visible.
	cases := []options{{version: "3.7", heartbeat: 10}}
	for _, version := range []string{"3.5", "3.6", "3.7"} {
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
