//go:build e2e

package torture

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// returned: after a recovery, the old disks of a majority come back one by one and are retried. None
// may start. Then the right disks are mounted again.
func (g *generator) returned() {
	members := g.shuffled(g.s.members())
	old := members[:len(members)/2+1]
	g.s.up, g.s.coredns = true, g.chance(2)
	for _, h := range members {
		hb := g.habits()
		hb.timeout, hb.pulses = "0", false
		g.s.habits[h] = hb
	}
	g.birth()
	g.storm(time.Second, members...)
	for _, h := range old {
		g.do(shelve, h)
	}
	g.do(ruin, "", old[0])
	g.startAll(time.Second, members...)
	g.await(serving, 25*time.Second, members...)
	for i, h := range old {
		g.do(remount, h)
		g.await(refused, 5*time.Second, h)
		retried := g.one(old[:i+1])
		g.do(start, retried)
		g.await(refused, 5*time.Second, retried)
	}
	for _, h := range old {
		g.do(remount, h)
	}
	g.await(serving, 15*time.Second, members...)
	g.storm(time.Second, members...)
}

// impostors: a clone of a running member boots, and then a member that was removed while it was down.
func (g *generator) impostors() {
	x, y, others := g.spare()
	removed := g.one(others)
	g.s.policy = []string{"refuse", "join", "replace"}[g.IntN(3)]
	g.s.up = g.s.policy != "refuse"
	g.birth()
	g.do(clone, y, x)
	g.await(serving, 10*time.Second, x)
	g.do(start, y)
	g.await(refused, 10*time.Second, y)
	g.do(retire, y)
	g.do(stop, removed)
	g.do(expel, removed)
	g.do(start, removed)
	if g.s.up {
		g.await(serving, 25*time.Second, removed)
	} else {
		g.await(refused, 5*time.Second, removed)
	}
	g.storm(time.Second, g.s.members()...)
}

// shelve keeps a copy of the host's disk, from which no etcd may start.
func (n *node) shelve() {
	n.stopped(func() {
		n.c.copyInto(filepath.Join(n.dataPath(), "member"), n.Path("shelf"))
		n.shelved = n.c.newDisk()
		n.shelved.ran, n.shelved.stale = true, true
	})
}

// remount exchanges the host's disk and the shelved one.
func (n *node) remount() {
	n.stopped(func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		member, shelf, between := filepath.Join(n.dataPath(), "member"), n.Path("shelf"), n.Path("between")
		n.c.must(errors.Join(os.Rename(member, between), os.Rename(shelf, member), os.Rename(between, shelf)))
		n.disk, n.shelved, n.volume = n.shelved, n.disk, n.shelved
	})
}

// clone gives a host that has not started a copy of another host's disk.
func (n *node) clone(from *node) {
	from.stopped(func() { n.c.copyInto(from.dataPath(), n.dataPath()) })
	n.mu.Lock()
	defer n.mu.Unlock()
	n.disk.stale = true
}

// retire switches a host off for good.
func (n *node) retire() {
	n.stop()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.gone = true
}

// expel removes the member of a stopped host from the cluster.
func (c *cluster) expel(ctx context.Context, n *node) {
	c.mayLose(n.disk)
	err := c.through(ctx, n, 20*time.Second, func(ctx context.Context, k *client) error {
		id, err := k.memberAt(ctx, peerURL(n.member))
		if err == nil && id != 0 {
			_, err = pb.NewClusterClient(k.conn).MemberRemove(ctx, &pb.MemberRemoveRequest{ID: id})
		}
		return err
	})
	if err != nil {
		c.found("not up", "%s: it could not be removed: %v", n.Name, err)
	}
}

// healthy reports whether a refusal of the host's disk is a failure. With two hosts for one member,
// either may be the wrong one. If nodes may join, one of them may have removed this member. The caller
// has the lock.
func (n *node) healthy(log string) bool {
	removed := n.c.s.policy != "" && strings.Contains(log, "removed from cluster")
	return n.disk.ran && !n.disk.lost && !n.disk.stale && !removed && !slices.Contains(n.c.s.spares, n.member+"b") &&
		!n.c.neverServed(log)
}

var replacedCluster = regexp.MustCompile(`this data belongs to cluster ([0-9a-f]+), but`)

// neverServed reports whether a log refuses the data of a cluster that no client has seen. Such a
// cluster was bootstrapped with empty mount points, whose volumes then brought the real one back.
func (c *cluster) neverServed(log string) bool {
	m := replacedCluster.FindStringSubmatch(log)
	return len(m) == 2 && !slices.ContainsFunc(c.history.all(), func(r record) bool { return strconv.FormatUint(r.cluster, 16) == m[1] })
}

func TestWrongRefusals(t *testing.T) {
	n := &node{c: &cluster{s: &schedule{}}, disk: &disk{ran: true}}
	n.c.history.add(&record{cluster: 0xa1})
	for log, want := range map[string]bool{
		"this data belongs to cluster a1, but the other members run cluster b2": true,
		"this data belongs to cluster b2, but the other members run cluster a1": false,
		"the log is damaged": true,
	} {
		if got := n.healthy(log); got != want {
			t.Errorf("%q counts as a wrong refusal: %v, want %v", log, got, want)
		}
	}
}
