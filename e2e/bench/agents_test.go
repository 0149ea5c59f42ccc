//go:build e2e

package bench

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

const perCluster = 5

// The orders in which the processes are started. Two cores need ten seconds to start them all.
const (
	together = "cluster by cluster"
	apart    = "first members first" // each agent waits for the last member of its cluster for seconds
)

// BenchmarkAgents starts a thousand agents of 200 clusters at the same time, with one DNS
// server, and compares them with the same processes with --bootstrap-quorum=none.
// ETCDINIT_BENCH_CLUSTERS sets another number of clusters.
func BenchmarkAgents(b *testing.B) {
	l := lab.New(b)
	l.Require("coredns", "strace")
	results.begin(b)
	clusters := 200
	if text := os.Getenv("ETCDINIT_BENCH_CLUSTERS"); text != "" {
		var err error
		clusters, err = strconv.Atoi(text)
		must(b, err)
	}
	b.Setenv("TAGS", "smallwal")
	program, err := lab.Build(b.Context(), b.TempDir(), "./cmd/etcdinit")
	must(b, err)
	exchange, err := lab.Build(b.Context(), b.TempDir(), "./e2e/bench/exchange", "-tags", "e2e")
	must(b, err)
	ns, h := l.Host("dns"), l.Host("agents")
	h.MustRun("ip", "route", "add", "local", "198.18.0.0/16", "dev", "lo") // each of its addresses is the host's
	zone, ca := lab.NewZone("example.org", time.Minute), l.NewCA("bench")
	h.Write("ca.crt", ca.PEM())
	for c := range clusters {
		names := []string{fmt.Sprintf("c%d.example.org", c), fmt.Sprintf("*.c%d.example.org", c)}
		for m := range perCluster {
			host := fmt.Sprintf("m%d.c%d.example.org.", m, c)
			zone.Add(fmt.Sprintf("_etcd-server._tcp.c%d.example.org. 60 IN SRV 0 0 2380 %s", c, host),
				fmt.Sprintf("_etcd-server-ssl._tcp.c%d.example.org. 60 IN SRV 0 0 2380 %s", c, host), host+" 60 IN A "+agentAddr(c, m))
			names = append(names, agentAddr(c, m))
		}
		cert, key := ca.Issue(names, nil)
		h.Write(fmt.Sprintf("c%d.crt", c), cert)
		h.Write(fmt.Sprintf("c%d.key", c), key)
	}
	server := l.CoreDNS(ns, zone)
	l.UseDNS([]*lab.Host{h}, ns)

	alone := h.WantStatus(0, program, "version").CPU
	disk := diskAlone(b, l, h, program, "all") - diskAlone(b, l, h, program, "none")
	for _, scheme := range []string{"http", "https"} {
		n := clusters * perCluster
		run := func(quorum, order string) crowd {
			before := strings.Count(server.Log(), " IN ")
			r := agents(b, h, program, clusters, scheme, quorum, order)
			r.queries = float64(strings.Count(server.Log(), " IN ")-before) / float64(n)
			results.keep(fmt.Sprintf("%d agents by %s, %s, bootstrap-quorum %s: each one's end", n, scheme, order, quorum), r.ends)
			return r
		}
		calls := callsAlone(b, h, exchange, scheme)
		none := run("none", together)
		for _, order := range []string{together, apart} {
			all, how := run("all", order), " by "+scheme+", "+order
			against := float64(all.ends.worst()) / float64(none.ends.worst())
			results.add(fmt.Sprintf("%d agents of %d clusters%s: all released", n, clusters, how), "≤ 1.5 × bootstrap-quorum none",
				fmt.Sprintf("%.2f ×: %s, none %s; the barrier's calls and its file-system calls alone would make it %.2f × in processor time",
					against, short(all.ends.worst()), short(none.ends.worst()), float64(none.cpu+calls+disk)/float64(none.cpu)), against <= 1.5)
			spread := float64(all.ends.worst()) / float64(all.ends.median())
			results.add("the last of them"+how, "≤ 2 × median", fmt.Sprintf("%.2f ×", spread), spread <= 2)
			limit := alone + 8*time.Millisecond
			results.add("processor time of each"+how, "≤ start + 8 ms = "+short(limit),
				short(all.cpu)+", none "+short(none.cpu)+"; the barrier's calls alone "+short(calls)+", its file-system calls "+short(disk), all.cpu <= limit)
			results.add("private memory of each"+how+", most of 20", "≤ 12 MB", fmt.Sprintf("%.1f MB", float64(all.memory)/1e6), all.memory <= 12e6)
			results.add("DNS queries of each"+how, "≤ 2", fmt.Sprintf("%.2f, none %.2f", all.queries, none.queries), all.queries <= 2)
		}
	}
}

// diskAlone measures the processor time of a program that only repeats the writes and syncs of one agent.
func diskAlone(b *testing.B, l *lab.Lab, h *lab.Host, program, quorum string) time.Duration {
	b.Helper()
	var procs []*lab.Proc
	h.MustRun("mkdir", "-p", "traced")
	for m := range perCluster {
		args := agentArgs(fmt.Sprintf("%s/traced/%d", l.Home, m), 0, m, "http", quorum)
		if m == 0 {
			procs = append(procs, h.Start(l.Tool("strace"), append([]string{"-f", "-y", "-s", "0", "-o", "trace", "-e", traced, program}, args...)...))
		} else {
			procs = append(procs, h.Start(program, args...))
		}
	}
	for _, p := range procs {
		if status := p.Status(); status != 0 {
			b.Fatalf("status %d: %s", status, p.Log())
		}
	}
	calls, _ := script(b, h.Read("trace"), l.Home+"/traced/0")
	var took samples
	for i := range 3 * runs(b) {
		h.Write("floor.script", strings.ReplaceAll(calls, "/traced/0", fmt.Sprintf("/traced/floor-%d", i)))
		took = append(took, h.WantStatus(0, floor, "floor.script").CPU)
	}
	h.MustRun("mv", "traced", "traced-"+quorum)
	return took.median()
}

// callsAlone measures the processor time of a member that only makes and answers the barrier's calls.
func callsAlone(b *testing.B, h *lab.Host, exchange, scheme string) time.Duration {
	b.Helper()
	var addrs []string
	for m := range perCluster {
		addrs = append(addrs, agentAddr(0, m)+":2380")
	}
	var start, whole samples
	for range runs(b) {
		start = append(start, h.WantStatus(0, exchange).CPU)
		var procs []*lab.Proc
		for m := range perCluster {
			procs = append(procs, h.Start(exchange, slices.Concat([]string{scheme, "ca.crt", "c0.crt", "c0.key"}, addrs[m:], addrs[:m])...))
		}
		for _, p := range procs {
			if status := p.Status(); status != 0 {
				b.Fatalf("status %d: %s", status, p.Log())
			}
			whole = append(whole, p.CPU())
		}
	}
	return whole.median() - start.median()
}

func agentAddr(cluster, member int) string { return fmt.Sprintf("198.18.%d.%d", cluster, member+1) }

// agentArgs are the arguments of one member of one cluster.
func agentArgs(dir string, cluster, member int, scheme, quorum string) []string {
	name, at := fmt.Sprintf("c%d", cluster), agentAddr(cluster, member)
	args := []string{
		"init", "--data-dir", dir, "--discovery-srv", name + ".example.org", "--size", strconv.Itoa(perCluster),
		"--self-ip", at, "--initial-cluster-token", name, "--listen-peer-urls", scheme + "://" + at + ":2380", "--bootstrap-quorum", quorum, "--timeout", "10m",
	}
	if scheme == "https" {
		args = append(args, "--peer-trusted-ca-file", "ca.crt", "--peer-cert-file", name+".crt", "--peer-key-file", name+".key", "--peer-client-cert-auth")
	}
	return args
}

// crowd is the result of one run of all agents.
type crowd struct {
	ends    samples       // of each agent, from the first one's start
	cpu     time.Duration // of one agent, on average
	memory  int64         // the most private memory of one of the first and the last ten
	queries float64       // to DNS, of one agent on average
}

func agents(b *testing.B, h *lab.Host, program string, clusters int, scheme, quorum, order string) crowd {
	b.Helper()
	var r crowd
	began := time.Now()
	procs := make([]*lab.Proc, 0, clusters*perCluster)
	for i := range clusters * perCluster {
		c, m := i/perCluster, i%perCluster
		if order == apart {
			c, m = i%clusters, i/clusters
		}
		// New directories: for 5 s, ext4 passes over the inodes of deleted files one by one.
		procs = append(procs, h.Start(program, agentArgs(fmt.Sprintf("data/%s-%s-%s/c%d-%d", scheme, quorum, order, c, m), c, m, scheme, quorum)...))
	}
	done := make(chan struct{})
	peak := make(chan int64)
	go func() {
		most := int64(0)
		for {
			select {
			case <-done:
				peak <- most
				return
			case <-time.After(20 * time.Millisecond):
				for _, p := range slices.Concat(procs[:10], procs[len(procs)-10:]) { // the first may have ended by now
					most = max(most, private(p.PID()))
				}
			}
		}
	}()
	for _, p := range procs {
		if status := p.Status(); status != 0 {
			b.Fatalf("status %d: %s", status, p.Log())
		}
		r.ends = append(r.ends, p.Ended().Sub(began))
		r.cpu += p.CPU() / time.Duration(len(procs))
	}
	close(done)
	r.memory = <-peak
	return r
}

// mostPrivate is the most private memory that a process has had when it ends.
func mostPrivate(p *lab.Proc) (most int64) {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-p.Done():
			return most
		case <-tick.C:
			most = max(most, private(p.PID()))
		}
	}
}

// private is the process's unshared memory in bytes; 0 when it has ended.
func private(pid int) int64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0
	}
	fields := strings.Fields(string(text))
	i := slices.Index(fields, "RssAnon:")
	if i < 0 {
		return 0
	}
	kB, err := strconv.ParseInt(fields[i+1], 10, 64)
	if err != nil {
		return 0
	}
	return kB << 10
}
