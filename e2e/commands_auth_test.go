//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// TestAuthEnable turns authentication on from every node at once, before the cluster runs. It then
// starts from each state that a killed run or an operator leaves.
func TestAuthEnable(t *testing.T) {
	t.Parallel()
	for _, version := range minors("3.6") {
		t.Run(version, func(t *testing.T) {
			c := newCluster(t, shape{size: 3, family: "4", tls: version == "3.5" || version == "3.6"})
			c.CoreDNS(c.dns, c.zone)
			enable := strings.Fields("auth enable --config-file etcd.yaml --size 3 --password-file password --timeout 1m")
			var runs []*lab.Proc
			for _, h := range c.hosts {
				h.Write("password", "secret\r\n")
				runs = append(runs, h.Start(etcdinit, enable...), h.Start(etcdinit, enable...))
			}
			c.boot(version)
			for _, run := range runs {
				if run.Wait(time.Minute) != 0 {
					t.Fatalf("want status 0 of this run:\n%s", run.Log())
				}
			}
			h := c.hosts[0]
			wantEnd(t, h.Run(etcdinit, enable...), 0, "already on")
			wantEnd(t, h.Run(etcdinit, "members", "--config-file=etcd.yaml", "--size=3", "--password-file=password"), 0)
			h.Write("password", "other")
			wantEnd(t, h.Run(etcdinit, enable...), 20, "root has another password")

			// reset leaves authentication off after these commands. It fails unless root has the first password.
			reset := func(commands ...string) {
				if h.TryEtcdctl("put", "a", "b").Status == 0 {
					t.Fatal("authentication is off")
				}
				h.Etcdctl("--user=root:secret", "--dial-timeout=20s", "auth", "disable")
				for _, command := range append([]string{"user delete root", "role delete root"}, commands...) {
					h.Etcdctl(strings.Fields(command)...)
				}
			}
			h.Write("password", "secret")
			steps := []string{"user add root:secret", "role add root", "user grant-role root root"}
			for done := range steps {
				reset(steps[:done+1]...)
				wantEnd(t, h.Run(etcdinit, enable...), 0, "is on now")
			}
			reset()
			for _, add := range []string{"user add root:other", "user add root --no-password"} {
				h.Etcdctl(strings.Fields(add)...)
				wantEnd(t, h.Run(etcdinit, enable...), 20, "root already exists", "etcdctl user delete root")
				h.Etcdctl("user", "delete", "root")
			}
			wantEnd(t, h.Run(etcdinit, "members", "--config-file=etcd.yaml", "--size=3", "--password-file=password"), 0)
			wantEnd(t, h.Run(etcdinit, enable...), 0, "is on now")
		})
	}
}

// TestDownToWithAuthentication grows a cluster with exec, whose promotion needs the password that
// etcd must not get. It then shrinks the cluster, and repeats that without a quorum.
func TestDownToWithAuthentication(t *testing.T) {
	t.Parallel()
	for _, version := range minors(lab.Newest) {
		t.Run(version, func(t *testing.T) {
			c := newCluster(t, shape{size: 4, family: "4"})
			all, h := c.hosts, c.hosts[0]
			c.resize(all[:3])
			c.CoreDNS(c.dns, c.zone)
			c.init()
			servers := c.start(version)
			c.Setenv("ETCDINIT_USER", "root")
			c.Setenv("ETCDINIT_PASSWORD", "secret")
			c.Setenv("ETCDCTL_USER", "root:secret")
			h.MustRun(etcdinit, "auth", "enable", "--endpoints", h.Endpoint())

			c.resize(all)
			c.UpdateCoreDNS(c.dns, c.zone)
			joiner := all[3].Start(etcdinit, "exec", "--size=4", "--if-running=join", "--", c.Tool("etcd-"+version), "--config-file=etcd.yaml")
			joiner.WaitLog("votes (promoted", 2*time.Minute)
			environ, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", joiner.PID()))
			if err != nil || !strings.Contains(string(environ), "HOME=") || strings.Contains(string(environ), "secret") {
				t.Errorf("etcd's environment: %q, %v", environ, err)
			}

			downTo := func(n string, more ...string) lab.Result {
				return h.Run(etcdinit, slices.Concat(strings.Fields("members remove --config-file=etcd.yaml --size=4 --down-to"), []string{n}, more)...)
			}
			wantEnd(t, downTo("3", "--dry-run"), 0, "m4 (", "would be removed")
			wantEnd(t, downTo("3"), 0, "m4 (", " is 3")
			wantEnd(t, downTo("3"), 0, "no member to remove", " is 3")
			if version == "3.5" { // its metrics count a removed member until a restart
				servers[0].Stop()
				h.Etcd(version, "--config-file", "run.yaml")
				c.Healthy(h)
			}
			servers[1].Kill()
			servers[2].Kill()
			wantEnd(t, downTo("3"), 0, "no member to remove")
			wantEnd(t, downTo("2", "--timeout=3s"), 34, "Nothing was changed")
		})
	}
}

// TestAuthBootstrap: a cluster that crashed before authentication was on still gets it, and only once.
func TestAuthBootstrap(t *testing.T) {
	t.Parallel()
	const version = "3.6"
	c := newCluster(t, shape{size: 3, family: "4", tls: true})
	c.CoreDNS(c.dns, c.zone)
	bootstrap := strings.Fields("auth bootstrap --config-file etcd.yaml --password-file password")
	check := append(slices.Clone(bootstrap), "--check")
	h, late := c.hosts[0], c.hosts[1]
	h.Write("password", "secret")
	late.Write("password", "changed since")
	wantEnd(t, h.Run(etcdinit, check...), 34, "cannot read the member")
	c.init("--enable-auth")
	for _, etcd := range c.start(version) {
		etcd.Kill()
	}
	c.init()
	wantEnd(t, h.Run(etcdinit, check...), 34, "not on yet")
	run := h.Start(etcdinit, bootstrap...)
	for _, each := range c.hosts {
		each.Etcd(version, "--config-file", "run.yaml")
	}
	if run.Wait(time.Minute) != 0 || h.TryEtcdctl("put", "a", "b").Status == 0 {
		t.Fatalf("authentication is off:\n%s", run.Log())
	}
	wantEnd(t, late.Run(etcdinit, bootstrap...), 0)

	h.Etcdctl("--user=root:secret", "--dial-timeout=20s", "auth", "disable")
	for _, each := range []*lab.Host{h, late} {
		each.Wipe("password")
		wantEnd(t, each.Run(etcdinit, bootstrap...), 0, "nothing to do")
		wantEnd(t, each.Run(etcdinit, check...), 0)
	}
	h.Put("a", "b")
}
