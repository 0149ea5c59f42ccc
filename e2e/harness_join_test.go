//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

const atOnce = "--replace-after=0s"

// joinArgs are the arguments with which init lets a node join a running cluster.
func (c *cluster) joinArgs(how string, more ...string) []string {
	return c.initArgs(append([]string{"--if-running", how}, more...)...)
}

// startAndPromote starts the etcd of a host whose init has succeeded, and promotes it.
func (c *cluster) startAndPromote(h *lab.Host, version string) *lab.Proc {
	c.t.Helper()
	p := h.Etcd(version, "--config-file", "run.yaml")
	h.MustRun(etcdinit, "promote", "--wait", "--timeout", "30s", "--config-file", "etcd.yaml")
	return p
}

// votes waits until a host's etcd lists a voter with this name, under another ID than before, and no
// learner.
func (c *cluster) votes(at *lab.Host, name, before string, limit time.Duration) {
	c.t.Helper()
	c.Eventually(name+" votes", limit, func() error {
		all, there := list(c.t, at), false
		for _, m := range all {
			if m.IsLearner {
				return fmt.Errorf("there is a learner: %+v", all)
			}
			there = there || m.Name == name && strconv.FormatUint(m.ID, 16) != before
		}
		if !there {
			return fmt.Errorf("it is not listed: %+v", all)
		}
		return nil
	})
}

// seededOnly removes the lost member, and kills the run that joins again when its seed exists
// and no member has called for it yet.
func (c *cluster) seededOnly(lost *lab.Host) {
	c.t.Helper()
	c.hosts[0].RemoveMember(c.idOf(c.hosts[0], lost))
	lost.DropCalls(c.hosts[:2]...)
	p := lost.Start(etcdinit, c.joinArgs("join")...)
	c.Eventually("the seed is there", 20*time.Second, func() error {
		if !seeded(lost) {
			return errors.New("it is not")
		}
		return nil
	})
	p.Kill()
	lost.Heal()
}

// peerList is the member list of the etcd at a host's peer port. It needs no quorum.
func (c *cluster) peerList(ctx context.Context, h *lab.Host) ([]listed, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+netip.AddrPortFrom(h.Addr4(), 2380).String()+"/members",
		http.NoBody)
	if err != nil {
		return nil, err
	}
	response, err := c.dns.HTTP(nil).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	var members []struct {
		ID        uint64   `json:"id"`
		Name      string   `json:"name"`
		PeerURLs  []string `json:"peerURLs"`
		IsLearner bool     `json:"isLearner"`
	}
	if err := json.NewDecoder(response.Body).Decode(&members); err != nil {
		return nil, err
	}
	var all []listed
	for _, m := range members {
		all = append(all, listed{m.ID, m.Name, m.PeerURLs, m.IsLearner})
	}
	return all, nil
}

// entryOf is the entry for another host's peer URL in a host's list: "absent", or its kind.
func (c *cluster) entryOf(at, of *lab.Host) string {
	c.t.Helper()
	all, err := c.peerList(c.t.Context(), at)
	if err != nil {
		return err.Error()
	}
	i := slices.IndexFunc(all, func(m listed) bool { return slices.Contains(m.PeerURLs, "http://"+c.zone.FQDN(of)+":2380") })
	switch {
	case i < 0:
		return "absent"
	case all[i].IsLearner && all[i].Name == "":
		return "new learner"
	case all[i].IsLearner:
		return "learner"
	}
	return "voter"
}

// wantEntry waits for an entry in a host's list.
func (c *cluster) wantEntry(at, of *lab.Host, want string) {
	c.t.Helper()
	c.Eventually(of.Name+" is listed as "+want, 30*time.Second, func() error {
		if got := c.entryOf(at, of); got != want {
			return errors.New(got)
		}
		return nil
	})
}

// admissions is what a member's list has shown while it was watched.
type admissions struct {
	mu     sync.Mutex
	looks  int
	added  []uint64 // in the order in which they appeared
	faults []string
	end    func()
}

// watchList reads a host's member list until the end: no URL may be listed twice, and a new member
// must be a learner. A small member may be a learner for less than 50 ms.
func (c *cluster) watchList(h *lab.Host) *admissions {
	c.t.Helper()
	first, err := c.peerList(c.t.Context(), h)
	require.NoError(c.t, err)
	ctx, cancel := context.WithCancel(c.t.Context())
	w, done := &admissions{}, make(chan struct{})
	w.end = func() { cancel(); <-done }
	known := map[uint64]bool{}
	for _, m := range first {
		known[m.ID] = true
	}
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			if now, err := c.peerList(ctx, h); err == nil {
				w.take(known, now)
			}
			time.Sleep(5 * time.Millisecond)
		}
	}()
	c.t.Cleanup(w.end)
	return w
}

func (w *admissions) take(known map[uint64]bool, now []listed) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.looks++
	urls := map[string]bool{}
	for _, m := range now {
		for _, u := range m.PeerURLs {
			if urls[u] {
				w.faults = append(w.faults, fmt.Sprintf("%s is listed twice: %+v", u, now))
			}
			urls[u] = true
		}
		if !known[m.ID] {
			known[m.ID] = true
			w.added = append(w.added, m.ID)
			if !m.IsLearner {
				w.faults = append(w.faults, fmt.Sprintf("a voter was added: %+v", m))
			}
		}
	}
}

// wantNoFault ends the watch.
func (w *admissions) wantNoFault(t *testing.T) (added []uint64) {
	t.Helper()
	w.end()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.looks < 10 {
		t.Errorf("the list was looked at %d times", w.looks)
	}
	for _, f := range w.faults {
		t.Error(f)
	}
	return w.added
}

// tracedJoin starts the init of a joining node under a tracer, which injects a fault into a
// system call; path, if set, is a file that the call must be about.
func (c *cluster) tracedJoin(h *lab.Host, call, fault, path string, args []string) *lab.Proc {
	c.t.Helper()
	trace := []string{"-f", "-qq", "-o", "/dev/null", "-e", "trace=" + call, "-e", "inject=" + call + ":" + fault}
	if path != "" {
		trace = append(trace, "-P", c.Home+"/"+path)
	}
	return h.Start("/usr/bin/strace", append(append(trace, etcdinit), args...)...)
}

// joinUntilVoter does what a service does: init, etcd, promote, and again if the learner was
// removed meanwhile.
func (c *cluster) joinUntilVoter(h *lab.Host, version string, args []string) *lab.Proc {
	c.t.Helper()
	for tries := 1; ; tries++ {
		h.MustRun(etcdinit, args...)
		p := h.Etcd(version, "--config-file", "run.yaml")
		r := h.Run(etcdinit, "promote", "--wait", "--timeout", "30s", "--config-file", "etcd.yaml")
		if r.Status == 0 {
			return p
		}
		if tries == 5 || r.Status != 42 {
			c.t.Fatalf("%s is not promoted: status %d: %s", h.Name, r.Status, r.Stderr)
		}
		c.t.Logf("try %d: %s", tries, r.Stderr)
		p.Kill()
	}
}
