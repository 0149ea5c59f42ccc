//go:build e2e

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// answer is what an agent says about itself, in the wire format that package barrier specifies.
type answer struct {
	Digest    string `json:"digest"`
	MemberID  string `json:"memberID"`
	Nonce     string `json:"nonce"`
	State     state  `json:"state"`
	Disk      string `json:"disk"`
	ClusterID string `json:"clusterID"`
	Roster    []struct {
		Member string `json:"member"`
		Disk   string `json:"disk"`
	} `json:"roster"`
}

type state string

const (
	waiting   state = "waiting"
	prepared  state = "prepared"
	committed state = "committed"
	released  state = "released"

	statePath = "/etcdinit/v2/state"
)

// askState requests the state that a host's agent reports to any client.
func (c *cluster) askState(h *lab.Host) (answer, error) {
	var a answer
	url := "http://" + netip.AddrPortFrom(h.Addr4(), 2380).String() + statePath
	request, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, url, http.NoBody)
	if err != nil {
		return a, err
	}
	response, err := c.dns.HTTP(nil).Do(request)
	if err != nil {
		return a, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return a, fmt.Errorf("%s answers %s", h.Name, response.Status)
	}
	err = json.NewDecoder(response.Body).Decode(&a)
	return a, err
}

// wantState waits until a host's agent reports a state.
func (c *cluster) wantState(h *lab.Host, want state) answer {
	c.t.Helper()
	var a answer
	c.Eventually(h.Name+" is "+string(want), 20*time.Second, func() (err error) {
		if a, err = c.askState(h); err == nil && a.State != want {
			err = fmt.Errorf("it says %q", a.State)
		}
		return err
	})
	return a
}

// staysIn checks that a host's agent keeps its answer, and that its disk agrees.
func (c *cluster) staysIn(h *lab.Host, want state) {
	c.t.Helper()
	if a, err := c.askState(h); err != nil || a.State != want {
		c.t.Fatalf("%s says %q, %v; want %q", h.Name, a.State, err, want)
	}
	c.wantDisk(h, want)
}

// held starts an agent that is stopped for a minute at its first call of a system call, and waits for that call.
func (c *cluster) held(h *lab.Host, call string) *lab.Proc {
	c.t.Helper()
	proc := c.traced(h, call, "delay_enter=60000000:when=1")
	c.Eventually(h.Name+" calls "+call, time.Minute, func() error {
		if !strings.Contains(proc.Log(), call+"(") {
			return errors.New("the tracer has not logged it")
		}
		return nil
	})
	return proc
}

// traced starts an agent under a tracer that injects a fault into a system call.
func (c *cluster) traced(h *lab.Host, call, fault string, more ...string) *lab.Proc {
	c.t.Helper()
	args := append([]string{"-f", "-qq", "-e", "signal=none", "-e", "trace=" + call, "-e", "inject=" + call + ":" + fault}, more...)
	return h.Start("/usr/bin/strace", append(append(args, etcdinit), c.barrierArgs()...)...)
}

// endReleased waits for the end of all agents; each must have been released.
func (c *cluster) endReleased(procs []*lab.Proc) {
	c.t.Helper()
	for i, h := range c.hosts {
		if status := procs[i].Wait(30 * time.Second); status != 0 {
			c.t.Fatalf("%s ended with %d: %s", h.Name, status, procs[i].Log())
		}
		c.wantDisk(h, released)
	}
}

// isCluster checks that one working cluster runs, and that it is the planned one.
func (c *cluster) isCluster(planned string) {
	c.t.Helper()
	c.wantWorking()
	for _, h := range c.hosts {
		if got := c.clusterIDOf(h); got != planned {
			c.t.Errorf("%s runs cluster %s, planned was %s", h.Name, got, planned)
		}
	}
}

func newBarrierCluster(t *testing.T, s shape) *cluster {
	t.Helper()
	c := newCluster(t, s)
	c.CoreDNS(c.dns, c.zone)
	return c
}

// barrierArgs are init's arguments with the default quorum.
func (c *cluster) barrierArgs(more ...string) []string {
	return c.initArgs(more...)
}

// bootWithBarrier is a first boot with the barrier.
func (c *cluster) bootWithBarrier(version string) {
	c.t.Helper()
	c.Each(c.hosts, func(h *lab.Host) {
		h.MustRun(etcdinit, c.barrierArgs()...)
		h.Etcd(version, "--config-file", "run.yaml")
	})
	c.Healthy(c.hosts...)
}

func (c *cluster) clusterID() string {
	c.t.Helper()
	for _, h := range c.hosts {
		var s struct {
			ClusterID string `json:"clusterID"`
		}
		if r := h.Run(etcdinit, "inspect", "--data-dir", c.Home+"/data", "-o", "json"); r.Status == 0 {
			if err := json.Unmarshal([]byte(r.Stdout), &s); err == nil && s.ClusterID != "" {
				return s.ClusterID
			}
		}
	}
	return "cluster"
}

// frozenReleases starts an agent on each host, and returns when all have committed and one of
// them is held for a while where it removes its mark: the first that knows that all disks are
// committed. It gives no answers meanwhile.
func (c *cluster) frozenReleases(first time.Duration) (procs []*lab.Proc, frozen int) {
	c.t.Helper()
	for _, h := range c.hosts {
		procs = append(procs, c.traced(h, "unlinkat", fmt.Sprintf("delay_enter=%d:when=1", first.Microseconds()), "-P", c.Home+"/data/member"))
	}
	for _, p := range procs {
		p.WaitLog("committed:", 30*time.Second)
	}
	frozen = -1
	c.Eventually("one is held in its release", 10*time.Second, func() error {
		for i, h := range c.hosts {
			if _, err := c.askState(h); err != nil && pending(h) && procs[i].Running() {
				frozen = i
				return nil
			}
		}
		return errors.New("all answer")
	})
	for i, h := range c.hosts {
		if !procs[i].Running() || !pending(h) {
			c.t.Fatalf("%s is released: %s", h.Name, procs[i].Log())
		}
	}
	return procs, frozen
}
