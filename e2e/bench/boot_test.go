//go:build e2e

package bench

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/phrase"
)

// field are hosts that are booted again and again.
type field struct {
	*lab.Lab
	b       *testing.B
	hosts   []*lab.Host
	zone    *lab.Zone
	list    string // a discovery source with the hosts' addresses
	version string
	procs   []*lab.Proc

	byAddress bool // the peer URLs of stock etcd have addresses, not names
}

// newField makes a lab of size hosts with a DNS server.
func newField(b *testing.B, size int, version string) *field {
	b.Helper()
	f := &field{Lab: lab.New(b), b: b, version: version}
	ns := f.Host("dns")
	for i := range size {
		f.hosts = append(f.hosts, f.Host("m"+strconv.Itoa(i+1)))
	}
	f.zone = lab.Records(f.hosts)
	f.CoreDNS(ns, f.zone)
	f.UseDNS(f.hosts, ns)
	f.list = staticList(f.hosts)
	for _, h := range f.hosts {
		h.Write(usual, config(f.Lab))
		h.Write(brisk, config(f.Lab)+"heartbeat-interval: 10\nelection-timeout: 100\n")
	}
	return f
}

// staticList is a discovery source with the addresses of hosts.
func staticList(hosts []*lab.Host) string {
	return "static:?" + phrase.List(hosts, "&", func(h *lab.Host) string { return "peer=" + h.Name + "=http://" + h.Addr4().String() + ":2380" })
}

// The random delay in etcd's first election is most of a boot's time: 1 to 10 heartbeats of
// 100 ms. The barrier adds less than that, so it is measured with a heartbeat of 10 ms.
const (
	usual = "etcd.yaml"
	brisk = "brisk.yaml"
)

// inTurn runs each variant n times, alternately, on empty disks. A variant returns how long it
// took from its starting point.
func (f *field) inTurn(n int, variants map[string]func() time.Duration) map[string]samples {
	f.b.Helper()
	took := map[string]samples{}
	order := slices.Sorted(maps.Keys(variants))
	for range n {
		for _, name := range order {
			f.clear()
			took[name] = append(took[name], variants[name]())
		}
		slices.Reverse(order) // no variant always follows the same other one
	}
	f.clear()
	return took
}

// BenchmarkStock measures the time from nothing to three healthy members, compared with stock
// etcd with static flags, with names and with addresses in the peer URLs.
func BenchmarkStock(b *testing.B) {
	for _, version := range []string{"3.5", "3.6", "3.7"} {
		b.Run(version, func(b *testing.B) {
			f := newField(b, 3, version)
			f.Require("coredns", "etcd-"+version)
			results.begin(b)
			f.byAddress = true
			took := f.inTurn(max(40, 4*runs(b)), map[string]func() time.Duration{
				"names, etcdinit": func() time.Duration { return f.healthy(func() { f.seeded(usual) }) },
				"names, stock": func() time.Duration {
					f.byAddress = false
					defer func() { f.byAddress = true }()
					return f.healthy(f.static)
				},
				"addresses, etcdinit": func() time.Duration { return f.healthy(func() { f.seeded(usual, "--discovery", f.list) }) },
				"addresses, stock":    func() time.Duration { return f.healthy(f.static) },
			})
			for name, s := range took {
				results.keep(version+", "+name, s)
			}
			for _, kind := range []string{"names", "addresses"} {
				ours, stock := took[kind+", etcdinit"], took[kind+", stock"]
				results.add("etcd "+version+", peer URLs with "+kind+": etcdinit against stock etcd", "not slower in the best run, the quartiles and the worst",
					fmt.Sprintf("%.2f ×: %v, stock %v", ratio(ours, stock), ours, stock), ours.below(stock))
			}
		})
	}
}

// BenchmarkBoot measures what etcdinit adds to the start and the election of etcd, and how
// long it takes to add members one by one.
func BenchmarkBoot(b *testing.B) {
	l := lab.New(b)
	l.Require("coredns", "etcd-3.7", "strace")
	results.begin(b)
	for _, size := range []int{3, 5} {
		limit := map[int]time.Duration{3: 60 * time.Millisecond, 5: 100 * time.Millisecond}[size]
		b.Run(strconv.Itoa(size), func(b *testing.B) {
			f := newField(b, size, "3.7")
			const whole, alone, serial = "from nothing, heartbeat 10 ms", "etcd alone on seeded disks, heartbeat 10 ms", "member add --learner and promote"
			const none, bare, bareNone = "from nothing, without the barrier", "least before etcd", "least before etcd, without the barrier"
			f.trace("none")
			syncs := f.trace("all")
			instead := func(start func(*lab.Host) *lab.Proc) func() time.Duration {
				return func() time.Duration { f.init(brisk, "all"); return f.healthy(func() { f.before(start) }) }
			}
			took := f.inTurn(6*runs(b), map[string]func() time.Duration{
				bare:     instead(f.least),
				bareNone: instead(func(h *lab.Host) *lab.Proc { return h.Start(least, "none.script", "least.data") }),
				none: func() time.Duration {
					return f.healthy(func() {
						f.before(func(h *lab.Host) *lab.Proc { return h.Start(etcdinit, initArgs(brisk, size, "none")...) })
					})
				},
				whole: func() time.Duration { return f.healthy(func() { f.seeded(brisk) }) },
				alone: func() time.Duration { f.init(brisk, "all"); return f.healthy(f.start) },
			})
			maps.Copy(took, f.inTurn(max(runs(b)/2, 1), map[string]func() time.Duration{serial: func() time.Duration { return f.healthy(f.serial) }}))
			for name, s := range took {
				results.keep(fmt.Sprintf("%d members, %s", size, name), s)
			}
			more := func(variant string) time.Duration { return took[variant].median() - took[alone].median() }
			cost := more(whole)
			results.add(fmt.Sprintf("%d members healthy from nothing, against etcd's own start and election", size), "≤ "+short(limit)+" more",
				fmt.Sprintf("%s more: %v, etcd alone %v; floor %s more (`least`, with the same %d syncs); without the barrier %s more, floor %s more",
					short(cost), took[whole], took[alone], short(more(bare)), syncs, short(more(none)), short(more(bareNone))), cost <= limit)
		})
	}
}

// BenchmarkBarrier measures init on all members, until the last one's etcd may start, compared
// with --bootstrap-quorum=none.
func BenchmarkBarrier(b *testing.B) {
	l := lab.New(b)
	l.Require("coredns")
	results.begin(b)
	for _, size := range []int{3, 5, 7, 9} {
		limit := 80 * time.Millisecond
		if size > 5 {
			limit = 400 * time.Millisecond
		}
		b.Run(strconv.Itoa(size), func(b *testing.B) {
			f := newField(b, size, "")
			took := f.inTurn(2*runs(b), map[string]func() time.Duration{
				"all":  func() time.Duration { return f.init(usual, "all") },
				"none": func() time.Duration { return f.init(usual, "none") },
			})
			for name, s := range took {
				results.keep(fmt.Sprintf("%d members, bootstrap-quorum %s", size, name), s)
			}
			cost := took["all"].median() - took["none"].median()
			results.add(fmt.Sprintf("what the barrier adds, %d members", size), "≤ "+short(limit), fmt.Sprintf("%s: %v, none %v", short(cost), took["all"], took["none"]), cost <= limit)
		})
	}
}

// BenchmarkMembers measures the memory of an agent in clusters up to the largest size.
func BenchmarkMembers(b *testing.B) {
	lab.New(b).Require("coredns")
	results.begin(b)
	for _, size := range []int{3, 9, 17, 64} {
		b.Run(strconv.Itoa(size), func(b *testing.B) {
			f := newField(b, size, "")
			began := time.Now()
			for _, h := range f.hosts {
				f.procs = append(f.procs, h.Start(etcdinit, append(initArgs(usual, size, "all"), "--timeout", "1m")...))
			}
			memory := mostPrivate(f.procs[0])
			succeed(b, f.procs)
			results.add(fmt.Sprintf("%d members on this one machine", size), "all are released",
				"after "+short(time.Since(began)), true)
			f.clear()
			for _, h := range f.hosts {
				h.Write("all.script", "")
				f.procs = append(f.procs, f.least(h))
			}
			needed := mostPrivate(f.procs[0])
			succeed(b, f.procs)
			results.add(fmt.Sprintf("private memory of one agent of %d, one run", size), "≤ 12 MB",
				fmt.Sprintf("%.1f MB; floor %.1f MB (`least`)", float64(memory)/1e6, float64(needed)/1e6), memory <= 12e6)
		})
	}
}

// healthy is how long it takes from a start until all members are healthy.
func (f *field) healthy(start func()) time.Duration {
	f.b.Helper()
	began := time.Now()
	start()
	f.Healthy(f.hosts...)
	return time.Since(began)
}

// clear ends all servers and empties all disks.
func (f *field) clear() {
	f.b.Helper()
	for _, p := range f.procs {
		p.Kill()
	}
	f.procs = nil
	for _, h := range f.hosts {
		h.Wipe("data", "least.data", "run.yaml")
	}
}

// init runs init on all hosts at the same time. It returns how long it took until the last one
// was done.
func (f *field) init(config, quorum string) time.Duration {
	f.b.Helper()
	began := time.Now()
	f.Each(f.hosts, func(h *lab.Host) { h.MustRun(etcdinit, initArgs(config, len(f.hosts), quorum)...) })
	return time.Since(began)
}

// start is etcd on all hosts, after init.
func (f *field) start() {
	f.b.Helper()
	for _, h := range f.hosts {
		f.procs = append(f.procs, h.Etcd(f.version, "--config-file", "run.yaml"))
	}
}

// seeded runs init and then etcd on all hosts at the same time.
func (f *field) seeded(config string, flags ...string) {
	f.b.Helper()
	f.before(func(h *lab.Host) *lab.Proc {
		return h.Start(etcdinit, append(initArgs(config, len(f.hosts), "all"), flags...)...)
	})
}

// before runs a program and then etcd on all hosts at the same time.
func (f *field) before(start func(*lab.Host) *lab.Proc) {
	f.b.Helper()
	f.procs = make([]*lab.Proc, len(f.hosts))
	f.Each(f.hosts, func(h *lab.Host) {
		succeed(f.b, []*lab.Proc{start(h)})
		f.procs[slices.Index(f.hosts, h)] = h.Etcd(f.version, "--config-file", "run.yaml")
	})
}

// trace writes the file-system calls of a birth to QUORUM.script on each host, and returns how many are syncs.
func (f *field) trace(quorum string) int {
	f.b.Helper()
	f.clear()
	args := initArgs(usual, len(f.hosts), quorum)
	f.Each(f.hosts, func(h *lab.Host) { h.MustRun(f.Tool("strace"), underStrace(etcdinit, args)...) })
	calls, syncs := script(f.b, f.hosts[0].Read("trace"), f.Home+"/data")
	for _, h := range f.hosts {
		h.Write(quorum+".script", calls)
	}
	return syncs
}

// least starts that program as the member on a host.
func (f *field) least(h *lab.Host) *lab.Proc {
	args := []string{"all.script", "least.data", "http", "", "", ""}
	first := slices.Index(f.hosts, h)
	for i := range f.hosts {
		args = append(args, f.hosts[(first+i)%len(f.hosts)].Addr4().String()+":2380")
	}
	return h.Start(least, args...)
}

// static starts stock etcd on all hosts at the same time, each with the complete list.
func (f *field) static() {
	f.b.Helper()
	for _, h := range f.hosts {
		f.procs = append(f.procs, f.stock(h, "new", f.hosts...))
	}
}

func (f *field) stock(h *lab.Host, state string, members ...*lab.Host) *lab.Proc {
	f.b.Helper()
	var initial []string
	for _, m := range members {
		initial = append(initial, m.Name+"="+f.peerURL(m))
	}
	return h.Etcd(f.version, "--name", h.Name, "--data-dir", "data", "--initial-cluster-state", state,
		"--initial-cluster", strings.Join(initial, ","), "--initial-cluster-token", "bench",
		"--listen-peer-urls", "http://[::]:2380", "--initial-advertise-peer-urls", f.peerURL(h),
		"--listen-client-urls", "http://[::]:2379", "--advertise-client-urls", "http://"+f.zone.FQDN(h)+":2379")
}

func (f *field) peerURL(h *lab.Host) string {
	if f.byAddress {
		return "http://" + h.Addr4().String() + ":2380"
	}
	return "http://" + f.zone.FQDN(h) + ":2380"
}

// serial starts one member and adds the others one by one: as a learner that is promoted as
// soon as etcd allows it.
func (f *field) serial() {
	f.b.Helper()
	first := f.hosts[0]
	f.procs = append(f.procs, f.stock(first, "new", first))
	f.Healthy(first)
	for i := range f.hosts[1:] {
		f.added(i + 1)
	}
}

// until runs etcdctl until it succeeds.
func (f *field) until(h *lab.Host, args ...string) string {
	f.b.Helper()
	var out string
	f.Eventually("etcdctl "+strings.Join(args, " "), time.Minute, func() error {
		result := h.TryEtcdctl(args...)
		if result.Status != 0 {
			return errors.New(strings.TrimSpace(result.Stderr))
		}
		out = result.Stdout
		return nil
	})
	return out
}
