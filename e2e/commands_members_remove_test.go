//go:build e2e

package e2e

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// TestMembersRemove shrinks a cluster with TLS and authentication from five members to three. The
// leader is one of the two that leave.
func TestMembersRemove(t *testing.T) {
	t.Parallel()
	for _, version := range minors("3.6") {
		t.Run(version, func(t *testing.T) {
			c := newCluster(t, shape{size: 5, family: "4", tls: true})
			c.CoreDNS(c.dns, c.zone)
			c.init()
			c.start(version)
			h := c.hosts[0]
			for _, command := range []string{"user add root:secret", "role add root", "user grant-role root root", "auth enable"} {
				h.Etcdctl(strings.Fields(command)...)
			}
			h.Setenv("ETCDCTL_USER", "root:secret")
			run := func(command string, more ...string) lab.Result {
				return h.Run(etcdinit, slices.Concat(strings.Fields(command), []string{"--config-file", "etcd.yaml"}, more)...)
			}

			type row struct {
				Role                               string
				DBQuota                            int64
				ClientCertExpires, PeerCertExpires time.Time
			}
			var report struct{ Members []row }
			if res := run("members", "--size=5", "-o", "json"); json.Unmarshal([]byte(res.Stdout), &report) != nil {
				t.Fatalf("want a JSON report, got:\n%s", output(res))
			}
			at := slices.IndexFunc(report.Members, func(m row) bool { return m.Role == "leader" })
			if at < 0 {
				t.Fatalf("no leader: %+v", report)
			}
			if m := report.Members[at]; m.DBQuota != 2<<30 || m.ClientCertExpires.IsZero() || m.PeerCertExpires.IsZero() {
				t.Errorf("the quota or an expiry is missing: %+v", m)
			}
			leader, follower, stays := c.hosts[at], c.hosts[(at+1)%5], c.hosts[(at+2)%5]

			wantEnd(t, run("members", "--size=5", "--user=root:wrong"), 20, "password")
			wantEnd(t, run("members remove", "--size=5", "--user=root:wrong", leader.Name), 20)
			wantEnd(t, run("members remove", "--size=5", "--dry-run", leader.Name), 0, "would be removed")
			wantEnd(t, run("members remove", "--endpoints", leader.Endpoint(), leader.Name, follower.Name), 0, "the new leader is", " is 3")
			wantEnd(t, run("members remove", "--size=5", leader.Name, follower.Name), 0, "not a member", " is 3")
			stays.Setenv("ETCDCTL_USER", "root:secret")
			stays.Put("after", "the removal")
			if members := stays.Members(); len(members) != 3 {
				t.Errorf("members: %+v", members)
			}
		})
	}
}
