//go:build e2e

package e2e

import (
	"slices"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// TestPrefixRestoresOneCluster loses all disks of a stock cluster whose lists are those that kubeadm and
// kubespray leave. The result must be what the last restart has forecast.
func TestPrefixRestoresOneCluster(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		unitStyle

		state     string
		listOfOne bool
		inMatrix  bool
	}{
		{unitStyle{name: "kubeadm", version: "3.7", shape: shape{size: 3, family: "4", tls: true}, flags: true}, "new", true, false},
		{unitStyle{name: "kubespray", version: "3.5", shape: shape{size: 3, family: "4", tls: true}}, "existing", false, true},
		{unitStyle{name: "oldest etcd", version: "3.4", shape: shape{size: 3, family: "4"}}, "existing", true, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.inMatrix {
				onlyInMatrix(t)
			}
			t.Parallel()
			c := newCluster(t, tt.shape)
			c.ByAddress = true
			u := &stockUnits{c, tt.unitStyle, map[*lab.Host]map[string]string{}, map[*lab.Host]*lab.Proc{}}
			for _, h := range c.hosts {
				u.install(h, c.hosts, "new")
				u.start(h)
			}
			c.Healthy(c.hosts...)
			first := c.hosts[0]
			first.Put("before", "the loss")
			location := t.TempDir() + "/"
			first.MustRun("env", slices.Concat(u.variables(first), []string{etcdinit, "snapshot", "save", location})...)

			prefix := []string{etcdinit, "exec", "--restore-snapshot", location, noBootWait, "--"}
			for i, h := range c.hosts {
				u.procs[h].Kill()
				if tt.listOfOne {
					u.install(h, c.hosts[i:i+1], tt.state)
				} else {
					u.install(h, c.hosts, tt.state)
				}
			}
			u.start(first, prefix...).WaitLog("if all disks are lost: restore from "+location+" with 3 members", time.Minute)
			u.procs[first].Kill()

			for _, h := range c.hosts {
				h.Wipe("data")
				u.start(h, prefix...)
			}
			c.Healthy(c.hosts...)
			for _, h := range c.hosts {
				if members, value := len(list(t, h)), h.Get("before"); members != 3 || value != "the loss" {
					t.Errorf("%s has %d members, and the key is %q", h.Name, members, value)
				}
			}
		})
	}
}
