//go:build e2e

package torture

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/ci"
)

const (
	defaultCuts    = 200
	cutsPerCluster = 12
	// snapshotCount is so low that a member misses a raft snapshot in a short downtime. A leader that
	// was restarted since then has no older entries, and must send its database.
	snapshotCount = 40
)

// counts are what happened in the audited schedules.
type counts struct {
	cuts, canaries int // canaries counts the cuts in which every disk lost its canary
	slow, installs int // cuts with a slow log, and snapshots that a member installed
	refusals       int
	oracles        int
	wrong          int // refusals
	repairs        int
	lost           int // acknowledged writes
}

func (a *counts) add(b counts) {
	*a = counts{
		a.cuts + b.cuts, a.canaries + b.canaries, a.slow + b.slow, a.installs + b.installs,
		a.refusals + b.refusals, a.oracles + b.oracles, a.wrong + b.wrong, a.repairs + b.repairs, a.lost + b.lost,
	}
}

// TestTorturePowerCuts cuts the power of clusters of etcd 3.5 to 3.7. No healthy disk may be refused,
// and no acknowledged write may be lost.
func TestTorturePowerCuts(t *testing.T) {
	ci.OnlyIn(t, ci.Torture)
	text := os.Getenv("ETCDINIT_TORTURE_CUTS")
	want, err := strconv.Atoi(cmp.Or(text, strconv.Itoa(defaultCuts)))
	if err != nil || want < 1 {
		t.Fatalf("ETCDINIT_TORTURE_CUTS=%s: want a number from 1 on", text)
	}
	var sum counts
	acked := 0
	for _, v := range playAll(t, seedsOf("cuts", (want+cutsPerCluster-1)/cutsPerCluster, lab.Since("3.5")...)).verdicts {
		sum.add(v.counts)
		acked += v.acked
	}
	t.Logf("torture: %d power cuts (%d lost every canary, %d with a slow log), %d snapshots installed, "+
		"%d refusals, %d oracle runs, %d wrong refusals, %d repairs, %d of %d acknowledged writes lost",
		sum.cuts, sum.canaries, sum.slow, sum.installs, sum.refusals, sum.oracles, sum.wrong, sum.repairs, sum.lost, acked)
	if sum.cuts < want || sum.canaries*10 < sum.cuts*9 || sum.installs == 0 || acked < sum.cuts*10 {
		t.Error("the run shows too little: it needs all its cuts, lost canaries, an installed snapshot and acknowledged writes")
	}
}

// cuts: the power fails again and again: under load, while one member's log is slow, just after a
// member has installed a snapshot, and while the members start.
func (g *generator) cuts() {
	g.s.size, g.s.up, g.s.audited = 3, true, true
	members := g.s.members()
	for _, h := range members {
		g.s.habits[h] = habits{backOff: 10 * time.Millisecond, timeout: "10s"}
	}
	powerCut := func(back ...string) {
		g.s.cuts++
		g.do(cut, "")
		g.startAll(100*time.Millisecond, back...)
	}
	g.startAll(100*time.Millisecond, members...)
	if g.chance(2) { // during the bootstrap
		g.pause(0, 600*time.Millisecond)
		powerCut(members...)
	}
	g.do(audit, "", members...)
	for round := g.IntN(4); g.s.cuts < cutsPerCluster; round++ {
		x := g.one(members)
		switch round % 4 {
		case 0, 2:
			g.await(slowLog, g.between(150*time.Millisecond, 300*time.Millisecond), x)
			g.await(decided, 5*time.Second, x)
			g.await(serving, 2*time.Second, x) // it may be too slow for that, and still receive entries
			g.pause(400*time.Millisecond, 900*time.Millisecond)
		case 1:
			g.do(stop, x)
			g.await(written, 5*time.Second, x)
			g.pause(100*time.Millisecond, 200*time.Millisecond)
			powerCut(without(members, x)...)
			g.do(audit, "", without(members, x)...)
			if !g.chance(3) { // most writes make ext4 commit its journal, and with it the installation
				g.do(hush, "")
			}
			g.await(catchUp, 6*time.Second, x)
			g.pause(0, 200*time.Millisecond)
		case 3:
			g.await(written, 5*time.Second, x)
			g.do(kill, x)
			g.pause(0, 300*time.Millisecond)
			if g.chance(2) {
				powerCut(members...)
				g.pause(0, 400*time.Millisecond)
			}
		}
		powerCut(members...)
		g.do(audit, "", members...)
	}
}

// cut kills all processes, and discards what they have not synced.
func (c *cluster) cut() {
	c.stopAll()
	c.quiet.Store(true)
	c.counts.cuts++
	lost := true
	for _, n := range c.nodes {
		lost = n.ext4.PowerCut() && lost
		n.mu.Lock()
		if n.logDelay > 0 {
			c.counts.slow++
		}
		n.logDelay = 0
		n.mu.Unlock()
	}
	if lost {
		c.counts.canaries++
	}
}

// slowLog restarts the host's etcd with a delay before each sync of its log.
func (n *node) slowLog(d time.Duration) {
	n.stopped(func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.logDelay = d
	})
}

// etcdConfig returns the config file for the next etcd. With a slow log, that is a copy without the low
// snapshot count. Each raft snapshot waits for the log, so the database would seldom get ahead of it.
func (n *node) etcdConfig() string {
	n.mu.Lock()
	delay := n.logDelay
	n.mu.Unlock()
	if delay == 0 {
		return "run.yaml"
	}
	n.MustRun("sh", "-c", "grep -v snapshot-count run.yaml >slow.yaml")
	return "slow.yaml"
}

// slowLogArgs are strace's arguments for a slow log. The database's syncs keep their speed. The caller
// has the lock.
func (n *node) slowLogArgs() []string {
	args := []string{
		"-D", "-f", "-qq", "--seccomp-bpf", "-o", "/dev/null", "-e", "trace=fdatasync",
		"-e", fmt.Sprintf("inject=fdatasync:delay_enter=%d", n.logDelay.Microseconds()),
	}
	segments, _ := filepath.Glob(filepath.Join(n.dataPath(), "member", "wal", "*.wal")) // the pattern is valid
	for _, s := range segments {
		args = append(args, "-P", filepath.Join(n.c.Home, "data", "member", "wal", filepath.Base(s)))
	}
	return args
}

// catchUp starts a host, and waits until its etcd has installed a snapshot from the leader.
func (c *cluster) catchUp(ctx context.Context, n *node, limit time.Duration) {
	installed := watchDatabase(n.dataPath())
	n.start()
	for end := time.Now().Add(limit); time.Now().Before(end) && ctx.Err() == nil; n.sleep(ctx, 2*time.Millisecond) {
		if installed() {
			c.counts.installs++
			return
		}
	}
	c.note("    %s: no snapshot was installed within %v", n.Name, limit)
}

// watchDatabase returns a function that reports whether the database of a data directory has since
// been replaced by a file that was not there. Only a snapshot from the leader does that.
func watchDatabase(dir string) (installed func() bool) {
	paths, _ := filepath.Glob(filepath.Join(dir, "member", "snap", "*db")) // the pattern is valid
	var before []os.FileInfo
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			before = append(before, info)
		}
	}
	return func() bool {
		now, err := os.Stat(filepath.Join(dir, "member", "snap", "db"))
		return err == nil && !slices.ContainsFunc(before, func(old os.FileInfo) bool { return os.SameFile(old, now) })
	}
}
