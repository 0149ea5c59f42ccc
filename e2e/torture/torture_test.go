//go:build e2e

package torture

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/ci"
)

const (
	defaultSeeds = 64
	sideBySide   = 4
)

// verdict is the result of a schedule.
type verdict struct {
	s        *schedule
	findings []finding
	acked    int // writes
	calls    int
	serving  int // members at the end
	copies   int // members that got their database from another one
	counts   counts
	took     time.Duration
	log      []string
}

func (v *verdict) kinds() []string {
	var kinds []string
	for _, f := range v.findings {
		if !slices.Contains(kinds, f.kind) {
			kinds = append(kinds, f.kind)
		}
	}
	return kinds
}

// play plays one schedule.
func play(t *testing.T, s *schedule, binary string, loud bool) *verdict {
	t.Helper()
	c := newCluster(t, s, binary)
	c.loud, c.began = loud, time.Now()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var loops, traffic sync.WaitGroup
	writing, quiet := context.WithCancel(ctx)
	defer quiet()
	for _, n := range c.nodes {
		loops.Go(func() { n.loop(ctx) })
	}
	for _, k := range c.clients {
		traffic.Go(func() { k.loop(writing) })
		if s.audited {
			traffic.Go(func() { k.writeLedger(writing) })
		}
	}
	c.play(ctx)
	if !c.failed {
		c.heal(ctx)
	}
	v := &verdict{s: s}
	for _, n := range c.nodes {
		if n.serving() {
			v.serving++
		}
	}
	quiet()
	traffic.Wait()
	if !c.failed {
		c.finish(ctx)
	}
	v.took, v.copies, v.counts = c.now(), int(c.copies.Load()), c.counts
	v.acked = len(c.ledger.acknowledged())
	for _, r := range c.history.all() {
		v.calls++
		if r.writes() {
			v.acked++
		}
	}
	for _, n := range c.nodes {
		n.mu.Lock()
		c.log = append(c.log, fmt.Sprintf("%s: in the end: etcd %t, status %d, disk %d", n.Name, n.isEtcd, n.no, n.disk.id))
		n.mu.Unlock()
	}
	cancel()
	for _, n := range c.nodes {
		n.signal(9)
		n.signal(18)
	}
	for _, n := range c.nodes {
		n.stop()
	}
	loops.Wait()
	for _, k := range c.clients {
		_ = k.conn.Close() // the servers are stopped
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	v.findings, v.log = c.findings, c.log
	return v
}

// heal ends all faults, and waits for the members.
func (c *cluster) heal(ctx context.Context) {
	c.note("the end: everything is healed")
	c.settle()
	limit := 10 * time.Second
	if c.s.up {
		limit = 25 * time.Second
	}
	if c.s.policy != "" {
		limit = 90 * time.Second // after each fault and each election, a loss is timed again
	}
	if !c.rest(ctx, limit) {
		c.note("not all hosts serve or are refused")
	}
	if c.s.audited && len(c.doubted()) > 0 {
		c.audit(ctx, c.doubted())
	}
}

// parseSeeds returns the seeds that the text of a variable names.
func parseSeeds(t *testing.T, variable, text string) []uint64 {
	t.Helper()
	first, last, isRange := strings.Cut(text, "-")
	if !isRange {
		first, last = "1", text
	}
	a, errA := strconv.ParseUint(first, 10, 64)
	b, errB := strconv.ParseUint(last, 10, 64)
	if errA != nil || errB != nil || a < 1 || b < a {
		t.Fatalf("%s=%s: want a count or A-B", variable, text)
	}
	list := make([]uint64, 0, b-a+1)
	for s := a; s <= b; s++ {
		list = append(list, s)
	}
	return list
}

// TestTorture plays schedules; no answer may be lost or contradict another one.
func TestTorture(t *testing.T) {
	ci.OnlyIn(t, ci.Torture)
	if one := os.Getenv("ETCDINIT_TORTURE_SEED"); one != "" {
		seed, err := strconv.ParseUint(one, 10, 64)
		if err != nil || seed < 1 {
			t.Fatalf("ETCDINIT_TORTURE_SEED=%s: want a number from 1 on", one)
		}
		s := generate(seed)
		t.Log(s)
		judge(t, play(t, s, etcdinit, true))
		return
	}
	playAll(t, parseSeeds(t, "ETCDINIT_TORTURE_SEEDS", cmp.Or(os.Getenv("ETCDINIT_TORTURE_SEEDS"), "64"))).print(t)
}

// playAll plays and judges the schedules of these seeds.
func playAll(t *testing.T, list []uint64) *tally {
	t.Helper()
	need(t)
	all := new(tally)
	all.play(t, list, etcdinit, judge)
	if len(all.verdicts) == 0 && !t.Failed() {
		t.Skip("skipped: this machine can play none of the schedules")
	}
	if len(all.verdicts) != len(list) {
		t.Errorf("%d of %d schedules were played", len(all.verdicts), len(list))
	}
	return all
}

// need skips the test if no cluster can be made here.
func need(t *testing.T) {
	t.Helper()
	if err := lab.Check(); err != nil {
		lab.Skip(t, "%v", err)
	}
}

func judge(t *testing.T, v *verdict) {
	t.Helper()
	t.Logf("seed %d (%s, etcd %s): %d calls, %d writes acknowledged, %d of %d members serve in the end, %.1f s, findings: %v",
		v.s.seed, v.s.kind, v.s.version, v.calls, v.acked, v.serving, v.s.size, v.took.Seconds(), v.kinds())
	if len(v.findings) == 0 {
		return
	}
	for _, f := range v.findings {
		t.Errorf("finding %s: %s", f.kind, f.text)
	}
	t.Logf("TestTorture repeats this with ETCDINIT_TORTURE_SEED=%d\n%s%s", v.s.seed, v.s, strings.Join(v.log, "\n"))
}

// tally is the result of a run with many schedules.
type tally struct {
	stop     <-chan struct{} // closed: no more schedules
	mu       sync.Mutex
	verdicts []*verdict
}

// play plays the schedules, some at the same time.
func (a *tally) play(t *testing.T, list []uint64, binary string, judge func(t *testing.T, v *verdict)) {
	t.Helper()
	next := make(chan uint64)
	var workers sync.WaitGroup
	for range sideBySide {
		workers.Go(func() {
			for seed := range next {
				s := generate(seed)
				t.Run(fmt.Sprintf("%d %s %s", seed, s.kind, s.version), func(t *testing.T) {
					v := play(t, s, binary, false)
					a.mu.Lock()
					a.verdicts = append(a.verdicts, v)
					a.mu.Unlock()
					judge(t, v)
				})
			}
		})
	}
	for _, seed := range list {
		select {
		case next <- seed:
			continue
		case <-a.stop:
		}
		break
	}
	close(next)
	workers.Wait()
}

func (a *tally) print(t *testing.T) {
	t.Helper()
	acked, wrote, bad, copies, served := 0, 0, 0, 0, 0
	for _, v := range a.verdicts {
		acked, copies = acked+v.acked, copies+v.copies
		if v.acked > 0 {
			wrote++
		}
		if len(v.findings) > 0 {
			bad++
		}
		if v.serving > 0 {
			served++
		}
	}
	if served*5 < len(a.verdicts)*4 {
		t.Errorf("only %d of %d schedules end with a member that serves: the last reads show too little", served, len(a.verdicts))
	}
	if wrote*5 < len(a.verdicts)*4 {
		t.Errorf("only %d of %d schedules have acknowledged a write: the run shows too little", wrote, len(a.verdicts))
	}
	if copies == 0 && len(a.verdicts) >= defaultSeeds {
		t.Error("no joining member got a copy, so the run proves too little")
	}
	t.Logf("torture: %d schedules, %d with acknowledged writes (%d in all), %d database copies, %d schedules with findings",
		len(a.verdicts), wrote, acked, copies, bad)
}
