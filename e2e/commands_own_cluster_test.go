//go:build e2e

package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// TestCommandsWithAStaleList runs the commands on a node whose initial-cluster names a host that now
// has another cluster. Both clusters have authentication on, with the same password.
func TestCommandsWithAStaleList(t *testing.T) {
	t.Parallel()
	for _, version := range minors("3.6") {
		t.Run(version, func(t *testing.T) {
			c := lab.NewCluster(t, lab.Shape{Family: "4", ByAddress: true})
			ours, outsider := c.Nodes("m", 1, 3), c.Node("reused")
			var procs []*lab.Proc
			for _, h := range ours {
				procs = append(procs, h.Etcd(version, c.StockArgs(h, ours, "data", "new")...))
			}
			outsider.Etcd(version, c.StockArgs(outsider, []*lab.Host{outsider}, "data", "new")...)
			c.Healthy(append(slices.Clone(ours), outsider)...)
			outsider.Put("key", "old")
			outsider.Put("key", "new")

			h := ours[0]
			h.Write("password", "secret\n")
			h.MustRun("mkdir", "backups")
			h.Write("etcd.yaml", "name: m1\ndata-dir: data\nlisten-client-urls: http://0.0.0.0:2379\n"+
				"advertise-client-urls: "+c.URL(h, 2379)+"\ninitial-advertise-peer-urls: "+c.URL(h, 2380)+"\n"+
				"initial-cluster: m1="+c.URL(h, 2380)+",m2="+c.URL(ours[1], 2380)+",reused="+c.URL(outsider, 2380)+"\n")
			run := func(status int, want string, args ...string) {
				t.Helper()
				res := h.WantStatus(status, etcdinit, append(args, "--config-file=etcd.yaml", "--password-file=password", "--timeout=30s")...)
				if !strings.Contains(res.Stdout+res.Stderr, want) {
					t.Errorf("%v lacks %q:\n%s%s", args, want, res.Stdout, res.Stderr)
				}
			}
			run(0, "is on now", "auth", "enable")
			run(0, "is on now", "auth", "enable", "--endpoints="+c.URL(outsider, 2379))
			run(40, "more than one cluster", "defrag", "--compact", "--endpoints="+c.URL(h, 2379)+","+c.URL(outsider, 2379))
			// Through a proxy, only a user may ask for the cluster ID.
			proxy := "127.0.0.1:23790"
			h.Etcd(version, "grpc-proxy", "start", "--listen-addr="+proxy, "--endpoints="+c.URL(outsider, 2379))
			h.Setenv("ETCDCTL_ENDPOINTS", "http://"+proxy)
			run(40, "ETCDCTL_ENDPOINTS names another cluster", "defrag", "--compact")
			h.Setenv("ETCDCTL_ENDPOINTS", "")
			run(0, "m3", "defrag", "--compact")
			run(0, "not a member", "members", "remove", "reused")

			procs[0].Kill()
			run(0, " from m", "snapshot", "save", "backups")
			run(34, "2 of 3 voters are healthy", "members")
			wantAll(t, "the other cluster's history", outsider.Etcdctl("--user=root:secret", "get", "key", "--rev=2"), "old")

			h.Etcd(version, c.StockArgs(h, ours[:1], "empty", "new")...)
			c.Healthy(h)
			run(34, "m1: its node has started a separate cluster", "members")
		})
	}
}

// TestAuthBootstrapWithListenSelf has an etcd that does not listen on loopback.
func TestAuthBootstrapWithListenSelf(t *testing.T) {
	t.Parallel()
	c := lab.NewCluster(t, lab.Shape{Family: "4", ByAddress: true})
	hosts := c.Nodes("m", 1, 1)
	h := hosts[0]
	h.Write("password", "secret\n")
	h.Write("etcd.yaml", strings.Replace(c.Config(), "discovery-srv: example.org\n", "", 1))
	h.MustRun(etcdinit, c.InitArgs(hosts, "30s", "--listen-self", "--enable-auth")...)
	h.Etcd("3.6", "--config-file", "run.yaml")
	bootstrap := h.Start(etcdinit, "auth", "bootstrap", "--config-file=etcd.yaml", "--password-file=password")
	bootstrap.WaitLog("authentication is on now", 30*time.Second)
}
