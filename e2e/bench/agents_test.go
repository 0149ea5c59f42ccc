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
	program, err := lab.BuildTagged(b.Context(), b.TempDir(), "./cmd/etcdinit", "smallwal")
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
	traceAgent(b, l, h, program, "all")
	traceAgent(b, l, h, program, "none")
	best := func(start func(dir string, cluster, member int) *lab.Proc) crowd { // of two runs
		one, other := agents(b, h, clusters, together, start), agents(b, h, clusters, together, start)
		if other.ends.worst() < one.ends.worst() {
			return other
		}
		return one
	}
	for _, scheme := range []string{"http", "https"} {
		n := clusters * perCluster
		run := func(quorum, order string) crowd {
			before := strings.Count(server.Log(), " IN ")
			r := agents(b, h, clusters, order, func(dir string, c, m int) *lab.Proc { return h.Start(program, agentArgs(dir, c, m, scheme, quorum)...) })
			r.queries = float64(strings.Count(server.Log(), " IN ")-before) / float64(n)
			results.keep(fmt.Sprintf("%d agents by %s, %s, bootstrap-quorum %s: each one's end", n, scheme, order, quorum), r.ends)
			return r
		}
		none := run("none", together)
		bare := best(func(dir string, _, _ int) *lab.Proc { return h.Start(least, "none.script", dir) })
		met := best(func(dir string, c, m int) *lab.Proc { return h.Start(least, leastArgs(dir, c, m, scheme)...) })
		added := met.ends.worst() - bare.ends.worst()
		for _, order := range []string{together, apart} {
			all, how := run("all", order), " by "+scheme+", "+order
			against := float64(all.ends.worst()) / float64(none.ends.worst())
			results.add(fmt.Sprintf("%d agents of %d clusters%s: all released", n, clusters, how), "≤ 1.5 × bootstrap-quorum none (goal 5 s)",
				fmt.Sprintf("%.2f ×: %s, none %s; the floor is about %.1f ×: `least` takes %s with the barrier's calls and syncs, and %s without",
					against, short(all.ends.worst()), short(none.ends.worst()), 1+float64(added)/float64(none.ends.worst()), short(met.ends.worst()), short(bare.ends.worst())), against <= 1.5)
			spread := float64(all.ends.worst()) / float64(all.ends.median())
			results.add("the last of them"+how, "≤ 2 × median", fmt.Sprintf("%.2f ×", spread), spread <= 2)
			limit := alone + 8*time.Millisecond
			results.add("processor time of each"+how, "≤ start + 8 ms = "+short(limit),
				short(all.cpu)+", none "+short(none.cpu)+"; floor "+short(met.cpu)+" (`least`)", all.cpu <= limit)
			results.add("private memory of each"+how+", most of 20", "≤ 12 MB", fmt.Sprintf("%.1f MB", float64(all.memory)/1e6), all.memory <= 12e6)
			results.add("DNS queries of each"+how, "≤ 2", fmt.Sprintf("%.2f, none %.2f; the last member of its cluster is started %s after it, and a moved member must be found within 2 s",
				all.queries, none.queries, short(all.waited)), all.queries <= 2)
		}
	}
}

// traceAgent writes the file-system calls of one agent to QUORUM.script.
func traceAgent(b *testing.B, l *lab.Lab, h *lab.Host, program, quorum string) {
	b.Helper()
	dir := l.Home + "/traced-" + quorum
	h.MustRun("mkdir", dir)
	procs := []*lab.Proc{h.Start(l.Tool("strace"), underStrace(program, agentArgs(dir+"/0", 0, 0, "http", quorum))...)}
	for m := 1; m < perCluster; m++ {
		procs = append(procs, h.Start(program, agentArgs(dir+"/"+strconv.Itoa(m), 0, m, "http", quorum)...))
	}
	succeed(b, procs)
	calls, _ := script(b, h.Read("trace"), dir+"/0")
	h.Write(quorum+".script", calls)
}

// succeed waits for processes that must end with status 0.
func succeed(b *testing.B, procs []*lab.Proc) {
	b.Helper()
	for _, p := range procs {
		if status := p.Status(); status != 0 {
			b.Fatalf("status %d: %s", status, p.Log())
		}
	}
}

// leastArgs are the arguments of least as one member of one cluster.
func leastArgs(dir string, cluster, member int, scheme string) []string {
	name := fmt.Sprintf("c%d", cluster)
	args := []string{"all.script", dir, scheme, "ca.crt", name + ".crt", name + ".key"}
	for m := range perCluster {
		args = append(args, agentAddr(cluster, (member+m)%perCluster)+":2380")
	}
	return args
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
	waited  time.Duration // until the last member of its cluster was started, on average
	queries float64       // to DNS, of one agent on average
}

// agents starts one process for each member of each cluster, and waits for all.
func agents(b *testing.B, h *lab.Host, clusters int, order string, start func(dir string, cluster, member int) *lab.Proc) crowd {
	b.Helper()
	var r crowd
	// New directories: for 5 s, ext4 passes over the inodes of deleted files one by one.
	dir := strings.TrimSpace(h.MustRun("mktemp", "-d", "data.XXXXXX"))
	began := time.Now()
	procs := make([]*lab.Proc, 0, clusters*perCluster)
	for i := range clusters * perCluster {
		c, m := i/perCluster, i%perCluster
		if order == apart {
			c, m = i%clusters, i/clusters
		}
		procs = append(procs, start(fmt.Sprintf("%s/c%d-%d", dir, c, m), c, m))
		at := time.Since(began) / time.Duration(clusters*perCluster)
		if r.waited -= at; m == perCluster-1 {
			r.waited += perCluster * at
		}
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
	succeed(b, procs)
	for _, p := range procs {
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
