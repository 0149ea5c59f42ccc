//go:build e2e

package e2e

import (
	"slices"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/ci"
)

// TestPrefixRestoresOneCluster loses all disks of a stock cluster whose lists are those that kubeadm and
// kubespray leave. The result must be what the last restart has forecast.
func TestPrefixRestoresOneCluster(t *testing.T) {
	forEveryChange(t)
	t.Parallel()
	for _, tt := range []struct {
		unitStyle

		state     string
		listOfOne bool
		inMatrix  bool
	}{
		{unitStyle{name: "kubeadm", version: lab.Newest, shape: shape{size: 3, family: "4", tls: true}, flags: true}, "new", true, false},
		{unitStyle{name: "kubespray", version: "3.5", shape: shape{size: 3, family: "4", tls: true}}, "existing", false, true},
		{unitStyle{name: "oldest etcd", version: "3.4", shape: shape{size: 3, family: "4"}}, "existing", true, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.inMatrix {
				ci.OnlyIn(t, ci.Matrix)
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

// grownUnits starts stock etcd on the first hosts as kubeadm does. Each lists those before it.
func grownUnits(t *testing.T, hosts, members int) *stockUnits {
	t.Helper()
	style := unitStyle{version: "3.6", shape: shape{size: hosts, family: "4"}, oneByOne: true}
	c := newCluster(t, style.shape)
	c.ByAddress = true
	u := &stockUnits{c, style, map[*lab.Host]map[string]string{}, map[*lab.Host]*lab.Proc{}}
	u.install(c.hosts[0], c.hosts[:1], "new")
	u.start(c.hosts[0])
	c.Healthy(c.hosts[0])
	for i := 2; i <= members; i++ {
		u.add(c.hosts[:i])
	}
	return u
}

// saveAndLose writes a key, saves a snapshot, and empties the disks. It returns the prefix that restores.
func (u *stockUnits) saveAndLose(hosts ...*lab.Host) (prefix []string) {
	u.t.Helper()
	hosts[0].Put("before", "the loss")
	location := u.t.TempDir() + "/"
	hosts[0].MustRun("env", slices.Concat(u.variables(hosts[0]), []string{etcdinit, "snapshot", "save", location})...)
	for _, h := range hosts {
		u.procs[h].Kill()
		h.Wipe("data")
	}
	return []string{etcdinit, "exec", "--if-running=replace", "--replace-after=1s", "--restore-snapshot", location, "--"}
}

func (u *stockUnits) wantRestored(hosts ...*lab.Host) {
	u.t.Helper()
	u.Healthy(hosts...)
	for _, h := range hosts {
		if members, value := len(list(u.t, h)), h.Get("before"); members != len(hosts) || value != "the loss" {
			u.t.Errorf("%s has %d members, and the key is %q", h.Name, members, value)
		}
	}
}

// TestPrefixRestoresAfterAReplacement adds a machine before it removes the old one, so the new machine's
// list names both. A later join fails, and leaves a learner that never starts.
func TestPrefixRestoresAfterAReplacement(t *testing.T) {
	t.Parallel()
	u := grownUnits(t, 4, 3)
	first, retired, added, failed := u.hosts[0], u.hosts[1], u.hosts[2], u.hosts[3]
	u.change(first, "remove", u.idOf(first, retired))
	u.procs[retired].Kill()
	u.change(first, "add", failed.Name, "--learner", "--peer-urls", u.URL(failed, 2380))

	prefix := u.saveAndLose(first, added)
	u.start(first, prefix...)
	u.start(added, prefix...)
	u.wantRestored(first, added)
}

// TestPrefixJoinsNoEmptyFirstNode starts the first node without etcdinit after the loss of all disks. The
// second must wait, and restore by itself once the hint was followed.
func TestPrefixJoinsNoEmptyFirstNode(t *testing.T) {
	t.Parallel()
	u := grownUnits(t, 2, 2)
	first, second := u.hosts[0], u.hosts[1]
	prefix := u.saveAndLose(first, second)
	u.start(second, prefix...).WaitLog("the snapshot was read", time.Minute)
	u.start(first)
	u.procs[second].WaitLog("has probably started empty", time.Minute)
	if members := list(t, first); len(members) != 1 {
		t.Fatalf("the empty cluster has the members %v", members)
	}

	u.procs[first].Stop()
	first.Wipe("data")
	u.start(first, prefix...)
	u.wantRestored(first, second)
}
