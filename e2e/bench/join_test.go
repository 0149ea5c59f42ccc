//go:build e2e

package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// BenchmarkReplace measures the time until a member that has lost its disk votes again, against
// etcdctl's member remove, add and promote. The database is small, and there is no grace period.
func BenchmarkReplace(b *testing.B) {
	bin := build(b)
	c := newCluster(b, 3, defaults())
	c.boot(bin.current)
	lost := c.hosts[2]
	measure := func(replace func(oldID string)) sample {
		id := c.memberID(lost)
		c.wipe(lost)
		c.awaitReconfigurable() // this also covers an election, if the leader was lost
		began := time.Now()
		replace(id)
		result := took(time.Since(began))
		c.Healthy(c.members...)
		return result
	}
	bin.compare(b, func(etcdinit string) sample {
		return measure(func(string) { c.join(etcdinit, lost, "--if-running", "replace", "--replace-after", "0s") })
	}, variant{"etcdctl", func() sample {
		return measure(func(oldID string) {
			c.hosts[0].RemoveMember(oldID)
			c.joinStock(lost)
		})
	}})
}

// BenchmarkJoin adds a fourth voter to a cluster with a large database while a client writes
// through a follower. etcdinit copies a follower's database. With --feed=off and with stock flags,
// the leader sends its own.
func BenchmarkJoin(b *testing.B) {
	bin := build(b)
	rate := setting(b, "ETCDINIT_BENCH_WRITES", 100)
	megabytes := setting(b, "ETCDINIT_BENCH_MB", defaultMegabytes)
	for _, speed := range []string{
		unlimited, // The cores that all hosts share are the bottleneck.
		"200mbit", // The link is the bottleneck, as between real hosts.
	} {
		b.Run(fmt.Sprintf("link=%s/MB=%d/writes=%d", speed, megabytes, rate), func(b *testing.B) {
			c := newCluster(b, 4, defaults())
			if speed != unlimited {
				c.limitLinks(speed)
			}
			snapshot := writeSnapshot(b, bin.current, c.hosts[0], megabytes)
			c.boot(bin.current, "--restore-snapshot", snapshot, "--restore-bump-revision", "0", "--etcd-version", c.version+".0")
			c.publish(4)
			c.compareJoins(bin, rate)
		})
	}
}

// unlimited names a link that is not throttled, or a run without a memory limit.
const unlimited = "unlimited"

// limitLinks limits the rate at which each host sends.
func (c *cluster) limitLinks(speed string) {
	c.b.Helper()
	for _, h := range c.hosts {
		h.MustRun(c.Tool("tc"), "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", speed, "burst", "256kb", "latency", "50ms")
	}
}

// compareJoins adds the fourth host in each way, at the given number of writes per second.
func (c *cluster) compareJoins(bin binaries, rate int) {
	c.b.Helper()
	joiner := c.hosts[3]
	measure := func(join func()) sample {
		c.awaitReconfigurable()
		began := time.Now()
		result := c.underLoad(rate, join)
		c.Healthy(c.members...)
		result["healthy-ns"] = float64(time.Since(began)) // etcd promotes a learner that is still opening its database
		c.hosts[0].RemoveMember(c.memberID(joiner))
		c.wipe(joiner)
		return result
	}
	measureSteps := func(etcdinit string, flags ...string) sample {
		var steps sample
		result := measure(func() { steps = c.join(etcdinit, joiner, append(flags, "--if-running", "join")...) })
		maps.Copy(result, steps)
		return result
	}
	bin.compare(c.b,
		func(etcdinit string) sample { return measureSteps(etcdinit) },
		variant{"feed-off", func() sample { return measureSteps(bin.current, "--feed=off") }},
		variant{"stock", func() sample { return measure(func() { c.joinStock(joiner) }) }},
	)
}

// underLoad measures job while a client writes through a follower at a fixed rate per second. The
// latency of a write includes its retries, so a write that fails at once does not count as fast.
func (c *cluster) underLoad(rate int, job func()) sample {
	c.b.Helper()
	leader := c.leader()
	write := c.writer(c.hosts[(leader+1)%3], 1)
	ctx, stop := context.WithCancel(c.b.Context())
	defer stop()
	var (
		wg        sync.WaitGroup
		mu        sync.Mutex
		latencies []float64
		failure   error
	)
	wg.Go(func() {
		tick := time.NewTicker(time.Second / time.Duration(rate))
		defer tick.Stop()
		for ; ctx.Err() == nil; <-tick.C {
			wg.Go(func() {
				began := time.Now()
				err := write()
				mu.Lock()
				defer mu.Unlock()
				latencies, failure = append(latencies, float64(time.Since(began))), cmp.Or(failure, err)
			})
		}
	})
	written := func() float64 { return procValue(c.etcd[leader], "io", "wchar:") } // to files and sockets
	before, began := written(), time.Now()
	job()
	result := took(time.Since(began))
	stop()
	wg.Wait()
	must(c.b, failure)
	result["p99-latency-ns"] = quantile(latencies, 0.99)
	result["max-latency-ns"] = slices.Max(latencies)
	result["leader-written-B"] = written() - before
	return result
}

// leader returns the index of the host, among the first three, whose etcd is the leader.
func (c *cluster) leader() int {
	c.b.Helper()
	i := slices.IndexFunc(c.hosts[:3], func(h *lab.Host) bool {
		var endpoints []struct {
			Status struct {
				Header struct {
					MemberID uint64 `json:"member_id"`
				} `json:"header"`
				Leader uint64 `json:"leader"`
			}
		}
		must(c.b, json.Unmarshal([]byte(h.Etcdctl("endpoint", "status", "-w", "json")), &endpoints))
		return endpoints[0].Status.Leader == endpoints[0].Status.Header.MemberID
	})
	if i < 0 {
		c.b.Fatal("the cluster has no leader")
	}
	return i
}
