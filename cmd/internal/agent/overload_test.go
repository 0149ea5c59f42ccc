package agent

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"
)

func machineWith(runnable, processors string) fstest.MapFS {
	return fstest.MapFS{
		"proc/loadavg":                  {Data: []byte("0.20 0.18 0.12 " + runnable + "/9000 11206\n")},
		"sys/devices/system/cpu/online": {Data: []byte(processors + "\n")},
	}
}

func overload(c *Config) { c.root = machineWith("900", "0-1") }

func TestOverloaded(t *testing.T) {
	for _, tt := range []struct {
		runnable, processors string
		want                 bool
	}{
		{"32", "0", false},
		{"33", "0", true},
		{"64", "0-1", false},
		{"65", "0-1", true},
		{"900", "0-63,96-127", false},
		{"900", "", false},
		{"many", "0", false},
	} {
		if got := overloaded(machineWith(tt.runnable, tt.processors)); got != tt.want {
			t.Errorf("%+v: got %t", tt, got)
		}
	}
	if overloaded(fstest.MapFS{}) {
		t.Error("a system without these files is overloaded")
	}
}

// TestOverloadedMachines: two members call no peer, and still answer. They go on as soon as the third
// one has seen all members.
func TestOverloadedMachines(t *testing.T) {
	t.Parallel()
	nodes := newLab(t, 3).nodes(t)
	var dials atomic.Int32
	counted := func(c *Config) {
		c.dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			dials.Add(1)
			for _, n := range nodes {
				if strings.HasPrefix(addr, n.name+".") {
					addr = n.addr(n.ip)
				}
			}
			return (&net.Dialer{}).DialContext(ctx, network, addr)
		}
	}
	list := startAll(t, nodes[:2], overload, counted)
	list[0].sees("less load")
	list[1].sees("less load")
	if n := dials.Load(); n > 0 {
		t.Errorf("%d calls from overloaded machines", n)
	}
	allOK(t, append(list, nodes[2].start(t)))
	wantBorn(t, nodes...)
	if got := strings.Join(list[0].res.Warnings, "; "); !strings.Contains(got, "this machine is overloaded") {
		t.Errorf("warnings: %s", got)
	}
	nodes[0].start(t, overload).ok() // a restart does not wait
}

// TestLastingOverload: the members ask in spite of it, and early enough for their --timeout.
func TestLastingOverload(t *testing.T) {
	t.Parallel()
	allOK(t, startAll(t, newLab(t, 3).nodes(t), overload, limit(20*time.Second)))
}
