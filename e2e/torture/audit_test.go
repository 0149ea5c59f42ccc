//go:build e2e

package torture

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

const (
	// auditLimit is how long members may take to start and answer.
	auditLimit = 30 * time.Second
	// notInstalled is the reason for a snapshot whose installation a power cut has undone.
	notInstalled = "snapshot-not-installed"
)

// ledger lists acknowledged keys that are written only once, so that no later write hides a loss.
type ledger struct {
	mu   sync.Mutex
	keys []string
}

func (l *ledger) add(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.keys = append(l.keys, key)
}

func (l *ledger) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.keys = nil
}

func (l *ledger) acknowledged() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.keys)
}

// writeLedger writes new keys through the client's host until the context ends.
func (k *client) writeLedger(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		k.n.sleep(ctx, 8*time.Millisecond)
		k.n.mu.Lock()
		etcd := k.n.isEtcd
		k.n.mu.Unlock()
		if !etcd || k.n.c.quiet.Load() {
			continue
		}
		key := fmt.Sprintf("ledger/%s.%d", k.n.Name, i)
		call, cancel := context.WithTimeout(ctx, callLimit)
		if _, err := k.kv.Put(call, &pb.PutRequest{Key: []byte(key), Value: []byte(key)}); err == nil {
			k.n.c.ledger.add(key)
		}
		cancel()
	}
}

// store is what a member serves.
type store struct {
	missing []string // acknowledged keys of the ledger
	hash    uint32   // at the highest revision that all members have
}

// missing reads the ledger with a linearizable request, and returns the acknowledged keys that it lacks.
func (k *client) missing(ctx context.Context) (keys []string, revision int64, err error) {
	keys = k.n.c.ledger.acknowledged()
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	resp, err := k.kv.Range(ctx, &pb.RangeRequest{Key: []byte("ledger/"), RangeEnd: []byte("ledger0")})
	if err != nil {
		return nil, 0, err
	}
	there := map[string]string{}
	for _, kv := range resp.GetKvs() {
		there[string(kv.GetKey())] = string(kv.GetValue())
	}
	return slices.DeleteFunc(keys, func(key string) bool { return there[key] == key }), resp.GetHeader().GetRevision(), nil
}

// stores waits until all the hosts answer, and returns their stores. It returns nil after auditLimit,
// or as soon as hopeless, which may be nil, returns true.
func (c *cluster) stores(ctx context.Context, nodes []*node, hopeless func() bool) map[*node]store {
	for end := time.Now().Add(auditLimit); time.Now().Before(end) && ctx.Err() == nil; nodes[0].sleep(ctx, 20*time.Millisecond) {
		if hopeless != nil && hopeless() {
			break
		}
		if stores, err := c.readStores(ctx, nodes); err == nil {
			return stores
		}
	}
	return nil
}

func (c *cluster) readStores(ctx context.Context, nodes []*node) (map[*node]store, error) {
	stores, common := map[*node]store{}, int64(math.MaxInt64)
	for _, n := range nodes {
		missing, revision, err := c.clientOf(n).missing(ctx)
		if err != nil {
			return nil, err
		}
		stores[n], common = store{missing: missing}, min(common, revision)
	}
	for n, s := range stores {
		sum, _, _, err := c.clientOf(n).hash(ctx, common)
		if err != nil {
			return nil, err
		}
		stores[n] = store{s.missing, sum}
	}
	return stores, nil
}

func (c *cluster) clientOf(n *node) *client { return c.clients[slices.Index(c.nodes, n)] }

func sameHash(stores map[*node]store) bool {
	all := slices.Collect(maps.Values(stores))
	return !slices.ContainsFunc(all, func(s store) bool { return s.hash != all[0].hash })
}

// doubted returns the hosts whose refusals stock etcd has yet to judge.
func (c *cluster) doubted() []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.doubted == nil
	})
}

// audit checks that the hosts start, and that each serves every acknowledged write with the same hash.
// Stock etcd judges each refusal on the way.
func (c *cluster) audit(ctx context.Context, nodes []*node) {
	c.quiet.Store(true)
	defer c.quiet.Store(false)
	var stores map[*node]store
	for range len(c.nodes) + 1 { // each host may be refused once
		stores = c.stores(ctx, nodes, func() bool { return len(c.doubted()) > 0 })
		doubted := c.doubted()
		if len(doubted) == 0 {
			break
		}
		c.appeal(ctx, doubted[0])
		if c.failed {
			return
		}
	}
	lost := map[string]bool{}
	for n, s := range stores {
		if len(s.missing) > 0 {
			c.found("lost write", "%s lacks %d acknowledged writes, such as %s", n.Name, len(s.missing), s.missing[0])
		}
		for _, key := range s.missing {
			lost[key] = true
		}
	}
	c.counts.lost += len(lost)
	switch {
	case stores == nil:
		c.found("not up", "not all hosts of the audit answer within %v", auditLimit)
	case !sameHash(stores):
		c.found("apart", "members' stores differ in their hash")
	case len(lost) == 0:
		return
	}
	c.failed = true
}

// appeal lets stock etcd judge the refusal of a host's disk. If the refusal was right, the member is
// repaired or replaced, as an operator would do.
func (c *cluster) appeal(ctx context.Context, n *node) {
	up := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return !n.isUp() })
	c.stopAll()
	n.mu.Lock()
	r := n.doubted
	n.doubted, n.no = nil, r.Status // also if the schedule has started it again since
	n.mu.Unlock()
	c.counts.refusals++
	serves, bySnapshot := c.oracle(ctx, n)
	c.note("    %s: refused as %s; stock etcd serves: %t, after a new snapshot: %t", n.Name, r.Reason, serves, bySnapshot)
	// A member that lacks keys gets them with its next snapshot, if the leader happens to send one.
	// That replaces the refused database, and so does not show that the database was sound.
	if serves && (!bySnapshot || r.Reason != notInstalled) {
		c.counts.wrong++
		c.found("wrong refusal", "%s: init ended with %d %s, but stock etcd serves every acknowledged write from this disk:\n%s\n%s",
			n.Name, r.Status, r.Reason, r.Msg, strings.Join(r.Details, "\n"))
		c.failed = true
		return
	}
	if r.Reason == notInstalled {
		c.counts.repairs++
		if got := n.Run("sh", "-ec", strings.Join(r.Commands, "\n")); got.Status != 0 || len(r.Commands) == 0 {
			c.found("no repair", "%s: the printed commands %q ended with %d: %s", n.Name, r.Commands, got.Status, got.Stderr)
			c.failed = true
			return
		}
	}
	for _, other := range up {
		if other != n || r.Reason == notInstalled {
			other.start()
		}
	}
	if r.Reason != notInstalled {
		c.quiet.Store(false) // readd asks the hosts that have answered a client
		if err := c.readd(ctx, n); err != nil {
			c.found("not up", "%s: it could not be replaced: %v", n.Name, err)
			c.failed = true
		}
	}
}

// oracle starts stock etcd on copies of all disks, while the hosts are stopped. It reports whether the
// refused member serves every acknowledged write with the same hash as the others, and whether the
// leader has sent it a snapshot.
func (c *cluster) oracle(ctx context.Context, refused *node) (serves, bySnapshot bool) {
	c.counts.oracles++
	var installed func() bool
	var members []*node // a disk of an earlier cluster runs too, but is not compared
	procs := map[*node]*lab.Proc{}
	for _, n := range c.nodes {
		if !n.seeded() {
			continue
		}
		n.MustRun("cp", "-a", "--sparse=always", "data", "oracle")
		if n == refused {
			installed = watchDatabase(n.Path("oracle"))
		}
		if !n.disk.archived {
			members = append(members, n)
		}
		procs[n] = n.Etcd(c.s.version, c.stockArgs(n.member, "oracle")...)
	}
	if procs[refused] != nil {
		var stores map[*node]store
		for ended := true; ended && procs[refused].Running(); { // another member's etcd may fail, too
			hasEnded := func(n *node) bool { return !procs[n].Running() }
			members = slices.DeleteFunc(members, func(n *node) bool { return n != refused && hasEnded(n) })
			stores = c.stores(ctx, members, func() bool { return slices.ContainsFunc(members, hasEnded) })
			ended = slices.ContainsFunc(members, hasEnded)
		}
		serves, bySnapshot = stores != nil && len(stores[refused].missing) == 0 && sameHash(stores), installed()
		if stores == nil && procs[refused].Running() {
			c.found("not up", "%s: the oracle has no verdict, because stock etcd neither answers nor exits", refused.Name)
		}
	}
	for n, p := range procs {
		p.Kill()
		n.Wipe("oracle")
	}
	return serves, bySnapshot
}
