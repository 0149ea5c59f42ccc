package bootstrapsim

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/simtest"
)

// joinByItself checks S1 for an empty disk whose etcd is to join under a listed ID. No rule can see a start
// that no quorum has applied. The join itself is not modelled, so the host stays down.
func (w *world) joinByItself(h *simHost) error {
	applied := 1 // on the member's lost disk
	for i := range w.n {
		other := &w.hosts[i]
		if other.member != h.member && w.vols[other.at].pub&(1<<h.member) != 0 {
			applied++
		}
	}
	if applied > len(w.members[h.plan])/2 {
		return fmt.Errorf("S1: an empty disk starts as member %d, whose start a quorum has applied", h.member)
	}
	w.stop(h)
	return nil
}

// runningWithoutSource is a cluster whose etcds all run. Each has applied the start of all members but the
// last, whose start only the informed hosts have applied.
func runningWithoutSource(tb testing.TB, plans [][]int8, minor int8, left budget, informed ...int8) *world {
	tb.Helper()
	hosts := plans[0]
	w := up(tb, newWorld(shape{plans: plans, hosts: hosts, minor: minor, noSource: true, left: left}))
	for range simtest.CalmRounds {
		rounds(tb, w, hosts...)
		w.tick()
	}
	last := int8(1) << (w.n - 1)
	for _, i := range hosts {
		require.Equal(tb, simtest.EtcdUp, w.hosts[i].proc)
		w.vols[i].pub = last - 1
	}
	for _, i := range informed {
		w.vols[i].pub |= last
	}
	return w
}

// startsWithoutSource lose a disk while other members have old lists.
func startsWithoutSource(tb testing.TB) []start {
	tb.Helper()
	booting := shape{plans: trio, hosts: trio[0], noSource: true, left: budget{boot: 1, lose: 1}}
	return []start{
		{"no source, a lost disk in the bootstrap", up(tb, newWorld(booting)), true},
		{"no source, one of three lags", runningWithoutSource(tb, trio, 2, budget{boot: 2, crash: 1, lose: 1, drop: 1, term: 1}, 0, 2), true},
		{"no source, two of five lag", runningWithoutSource(tb, fives, 2, budget{boot: 1, crash: 2, lose: 1}, 0, 1, 4), true},
		{"no source, two of three replay", runningWithoutSource(tb, trio, 1, budget{boot: 3, crash: 2, lose: 1, slow: 1}, 0, 1, 2), true},
		{"no source, one lags, one lists nobody", runningWithoutSource(tb, trio, 0, budget{boot: 2, crash: 1, lose: 1}, 0, 2), true},
	}
}

// TestOldListsAdmitNoEmptyDisk searches far enough to reach the old lists, also outside the long simulation.
func TestOldListsAdmitNoEmptyDisk(t *testing.T) {
	for _, s := range startsWithoutSource(t) {
		t.Run(s.name, func(t *testing.T) {
			r := simtest.Explore(s.world, 5_000, 0)
			assert.NoError(t, r.Err, "after %d worlds, by %v", r.States, r.Trace)
		})
	}
}

func TestUnstartedMemberJoinsWithoutSource(t *testing.T) {
	w := runningWithoutSource(t, trio, 2, budget{})
	w.lose(2)
	rounds(t, w, 2, 2)
	assert.Equal(t, decision.RuleAddedByHand, w.hosts[2].last)
}
