package removal

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// TestStuckVoter removes a member of three. The command's only endpoint is etcd-1.
func TestStuckVoter(t *testing.T) {
	const risk = "removal-risks-quorum"
	stuck := func(id types.ID) func(*model) { return func(m *model) { m.stuck = []types.ID{id} } }
	idle := func(m *model) { m.hung = []types.ID{2} }
	deposed := func(m *model) {
		m.stuck = []types.ID{2}
		m.claimant = 2
	}
	ownHost := func(m *model) {
		m.stuck = []types.ID{1}
		m.leader = 2
	}
	// etcd-1 runs etcd 3.4, and has missed the addition of a voter that is down now.
	outdated := func(m *model) {
		ownHost(m)
		m.list.Members = append(m.list.Members, member(4))
		m.oldList = slices.Clone(m.list.Members)
		m.list.Members = append(m.list.Members, member(5))
		m.down = []types.ID{5}
	}
	// The same, but the lists are equally long, because that voter was a learner or has replaced another member.
	missedPromotion := func(m *model) {
		outdated(m)
		m.oldList = slices.Clone(m.list.Members)
		m.oldList[4].IsLearner = true
	}
	missedReplacement := func(m *model) {
		outdated(m)
		m.oldList = append(m.oldList, member(6))
	}
	for _, tt := range []struct {
		name            string
		setup           func(*model)
		leaves          string
		dryRun          bool
		reason, changes string
		entries         int
	}{
		{name: "a sound voter stays", setup: stuck(2), leaves: "etcd-3", reason: risk, entries: 1},
		{name: "a dry run refuses too", setup: stuck(2), leaves: "etcd-3", dryRun: true, reason: risk},
		{name: "the stuck voter leaves", setup: stuck(2), leaves: "etcd-2", changes: "remove 2", entries: 1},
		{name: "a former leader leaves without a handover", setup: deposed, leaves: "etcd-2", changes: "remove 2", entries: 1},
		{name: "on its own host", setup: ownHost, leaves: "etcd-1", changes: "remove 1", entries: 1},
		{name: "a dry run on its own host", setup: ownHost, leaves: "etcd-1", dryRun: true},
		{name: "its list is outdated", setup: outdated, leaves: "etcd-4", reason: risk, entries: 1},
		{name: "its list lacks a promotion", setup: missedPromotion, leaves: "etcd-4", reason: risk, entries: 1},
		{name: "its list lacks a replacement", setup: missedReplacement, leaves: "etcd-4", reason: risk, entries: 1},
		{name: "a hung disk in an idle cluster", setup: idle, leaves: "etcd-3", reason: risk, entries: 1},
		{name: "nothing to remove", setup: idle, leaves: "etcd-7"},
		{
			name: "the empty entry is refused", setup: func(m *model) { m.touchErr = failure(etcdclient.Other) },
			leaves: "etcd-3", changes: "remove 3", entries: 1,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newModel(t, 3)
				tt.setup(m)
				_, err := m.remove(tt.dryRun, tt.leaves)
				if got := exit.ReasonOf(err); string(got) != tt.reason {
					t.Errorf("got %v, want the reason %q", err, tt.reason)
				}
				if got := strings.Join(m.changes, ", "); got != tt.changes || m.touched != tt.entries {
					t.Errorf("got the changes %q and %d empty entries, want %q and %d", got, m.touched, tt.changes, tt.entries)
				}
			})
		})
	}
}
