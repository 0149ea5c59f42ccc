//go:build e2e

package bench

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// BenchmarkManyClusters bootstraps twenty clusters of three with TLS at the same time, without etcd.
func BenchmarkManyClusters(b *testing.B) {
	bootstrapTogether(b, setting(b, "ETCDINIT_BENCH_CLUSTERS", 20), 3, "https", false)
}

// BenchmarkManyMembers bootstraps a large cluster. Each member starts etcd when its own init ends, as a
// host does, because a member that has missed the release of the others learns of it from their etcd.
func BenchmarkManyMembers(b *testing.B) {
	bootstrapTogether(b, 1, setting(b, "ETCDINIT_BENCH_MEMBERS", 16), "http", true)
}

// bootstrapTogether starts etcdinit init for every member of every cluster on one host, and
// measures the time until the last one exits. It fails unless all succeed.
func bootstrapTogether(b *testing.B, clusters, members int, scheme string, withEtcd bool) {
	b.Helper()
	bin := build(b)
	b.Run(fmt.Sprintf("clusters=%d/members=%d/scheme=%s", clusters, members, scheme), func(b *testing.B) {
		l := lab.New(b)
		server, h := l.Host("dns"), l.Host("members")
		h.MustRun("ip", "route", "add", "local", "198.18.0.0/16", "dev", "lo") // the host has all these addresses
		zone, ca := lab.NewZone("example.org", time.Minute), l.NewCA("bench")
		h.Write("ca.crt", ca.PEM())
		service := map[string]string{"http": "_etcd-server", "https": "_etcd-server-ssl"}[scheme]
		var commands, etcdArgs [][]string
		for c := range clusters {
			domain := fmt.Sprintf("c%d.example.org", c)
			names := []string{domain, "*." + domain}
			for m := range members {
				name, addr := fmt.Sprintf("m%d.%s", m, domain), fmt.Sprintf("198.18.%d.%d", c, m+1)
				zone.Add(fmt.Sprintf("%s._tcp.%s. 60 IN SRV 0 0 2380 %s.", service, domain, name), name+". 60 IN A "+addr)
				names = append(names, addr)
				args := []string{
					"init", "--data-dir", l.Home + "/data/" + name, "--discovery-srv", domain, "--size", strconv.Itoa(members), "--self-ip", addr,
					"--initial-cluster-token", domain, "--listen-peer-urls", scheme + "://" + addr + ":2380", "--timeout", "5m",
				}
				if scheme == "https" {
					args = append(args, "--peer-trusted-ca-file", "ca.crt", "--peer-client-cert-auth",
						"--peer-cert-file", domain+".crt", "--peer-key-file", domain+".key")
				}
				if withEtcd {
					config := l.Home + "/data/" + name + ".yaml"
					args = append(args, "--listen-client-urls", "http://"+addr+":2379", "--config-out", config)
					etcdArgs = append(etcdArgs, []string{"--config-file", config})
				}
				commands = append(commands, args)
			}
			cert, key := ca.Issue(names, nil)
			h.Write(domain+".crt", cert)
			h.Write(domain+".key", key)
		}
		l.Script(server, zone.Answer)
		l.UseDNS([]*lab.Host{h}, server)
		bin.compare(b, func(etcdinit string) sample {
			h.MustRun("mkdir", "data")
			defer h.Wipe("data")
			began := time.Now()
			procs := make([]*lab.Proc, len(commands))
			for i, args := range commands {
				procs[i] = h.Start(etcdinit, args...)
			}
			if withEtcd {
				runEtcds(b, h, procs, etcdArgs)
			}
			succeed(b, procs...)
			var longest time.Duration
			for _, p := range procs {
				longest = max(longest, p.Ended().Sub(began))
			}
			return took(longest)
		})
	})
}

// runEtcds starts an etcd with args[i] when inits[i] has succeeded. After the last init, it waits until
// each etcd serves clients, and then kills all.
func runEtcds(b *testing.B, h *lab.Host, inits []*lab.Proc, args [][]string) {
	b.Helper()
	ended := make(chan int, len(inits))
	for i, p := range inits {
		go func() {
			<-p.Done()
			ended <- i
		}()
	}
	var etcds []*lab.Proc
	for range inits {
		i := <-ended
		succeed(b, inits[i])
		etcds = append(etcds, h.Etcd(defaults().version, args[i]...))
	}
	for _, etcd := range etcds {
		etcd.WaitLog("ready to serve client requests", 2*time.Minute)
	}
	for _, etcd := range etcds {
		etcd.Kill()
	}
}
