package promotion

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcd/keyhash"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
	"github.com/etcdinit/etcdinit/internal/testkit/exittest"
)

// failingLearner is a cluster whose learner answers only a number of requests for its status.
type failingLearner struct {
	*clustertest.Fake
	answers int
}

func (f *failingLearner) Status(ctx context.Context, endpoint string) (etcdclient.Status, error) {
	s, err := f.Fake.Status(ctx, endpoint)
	if s.MemberID != clustertest.LearnerID {
		return s, err
	}
	if f.answers == 0 {
		return etcdclient.Status{}, errors.New("connection reset")
	}
	f.answers--
	return s, err
}

// TestLearnerFailsDuringComparison lets the learner pass the gate, and fail at the next request.
// That proves nothing about its keys.
func TestLearnerFailsDuringComparison(t *testing.T) {
	f := clustertest.New()
	cluster := &failingLearner{Fake: f, answers: 1}
	_, err := run(t.Context(), t, f, 30*time.Second, func(o *Options) {
		o.Wait = false
		o.Connect = func([]string, etcdclient.DialFunc) (etcdclient.Cluster, error) { return cluster, nil }
	})
	exittest.WantRefusal(t, err, exit.Disagree, string(exit.ReasonNotYet), "compare the keys", "connection reset")
	if f.Promoted || len(f.Removed) > 0 {
		t.Errorf("promoted: %t, removed: %v; want no change", f.Promoted, f.Removed)
	}
}

// oneFailure is a cluster in which one request for a status fails.
type oneFailure struct {
	*clustertest.Fake
	before int // how many requests succeed first
}

func (f *oneFailure) StatusOf(ctx context.Context, m etcdclient.Member) (etcdclient.Status, error) {
	f.before--
	if f.before == -1 {
		return etcdclient.Status{}, errors.New("connection reset")
	}
	return f.Fake.StatusOf(ctx, m)
}

// A voter lacks the newest write, so the hashes at its revision are equal.
func TestOneFailedStatusHidesNoConflict(t *testing.T) {
	for before := range 12 {
		synctest.Test(t, func(t *testing.T) {
			f := clustertest.New()
			f.Set(2, func(s *etcdclient.Status) { s.Revision-- })
			cluster := &oneFailure{Fake: f, before: before}
			_, err := run(t.Context(), t, f, 30*time.Second, func(o *Options) {
				fakeClock()(o)
				o.Connect = func([]string, etcdclient.DialFunc) (etcdclient.Cluster, error) { return cluster, nil }
			})
			assert.Equal(t, exit.ReasonVotersDiffer, exit.ReasonOf(err), "request %d", before)
		})
	}
}

func TestTimeoutDuringComparison(t *testing.T) {
	const learner = clustertest.LearnerID
	stalled := func(f *clustertest.Fake) {
		f.Set(learner, func(s *etcdclient.Status) { s.Applied, s.Revision = 8995, 4996 })
	}
	for name, tt := range map[string]struct {
		prepare  func(*clustertest.Fake)
		hashTime time.Duration
		hashErr  error
		timeout  time.Duration
		want     string // the cause; empty if the learner is promoted
	}{
		"a stalled learner": {prepare: stalled, timeout: 4 * time.Second, want: "it is at revision 4996 of 5001"},
		"a stalled learner, at the second check": {
			prepare: stalled, timeout: 7 * time.Second, want: "it is at revision 4996 of 5001",
		},
		"a stalled learner that did not answer at first": {
			prepare: func(f *clustertest.Fake) {
				stalled(f)
				f.Unreachable[learner] = 2
			},
			timeout: 4 * time.Second, want: "it is at revision 4996 of 5001",
		},
		"a lower revision at the same entry": {
			prepare: func(f *clustertest.Fake) { f.Set(learner, func(s *etcdclient.Status) { s.Revision = 1 }) },
			timeout: indexPause / 2, want: "it is at revision 1 of 5001",
		},
		"a learner that catches up in the last second": {
			prepare: func(f *clustertest.Fake) {
				late := f.Statuses[learner]
				late.Applied, late.Revision = 8995, 4996
				f.Early[learner] = slices.Repeat([]etcdclient.Status{late}, int(3500*time.Millisecond/minPause))
			},
			timeout: 4 * time.Second,
		},
		"slow hashes": {
			hashTime: 3 * time.Second, timeout: 4 * time.Second, want: "the comparison of the keys has not finished",
		},
		"an earlier hash has failed": {
			hashTime: time.Second / 2, hashErr: errors.New("reset"), timeout: 1900 * time.Millisecond,
			want: "cannot ask the cluster",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := clustertest.New()
				if tt.prepare != nil {
					tt.prepare(f)
				}
				_, err := run(t.Context(), t, f, tt.timeout, func(o *Options) {
					fakeClock()(o)
					o.Peers = func() (keyhash.Hasher, error) { return slowHasher{f, tt.hashTime, tt.hashErr}, nil }
				})
				assert.Empty(t, f.Removed)
				assert.Equal(t, tt.want == "", f.Promoted)
				if tt.want == "" {
					require.NoError(t, err)
					return
				}
				exittest.WantRefusal(t, err, exit.Disagree, string(exit.ReasonNotYet))
				assert.Equal(t, "this member is not promoted yet: "+tt.want, exit.Describe(err).Msg)
			})
		})
	}
}

// compactingHasher gives a voter another hash at each of its first requests, as a running compaction does while no key exists.
type compactingHasher struct {
	*clustertest.Fake
	left *uint32
}

func (c compactingHasher) Hash(ctx context.Context, m etcdclient.Member, revision int64) (etcdclient.Hash, error) {
	h, err := c.Fake.Hash(ctx, m, revision)
	if m.ID == 2 && *c.left > 0 {
		h.Hash += *c.left
		*c.left--
	}
	return h, err
}

func TestRunningCompactionOnlyDelaysAPromotion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := clustertest.New()
		compacting := compactingHasher{f, new(uint32(9))}

		_, err := run(t.Context(), t, f, time.Minute, func(o *Options) {
			fakeClock()(o)
			o.Peers = func() (keyhash.Hasher, error) { return compacting, nil }
		})

		require.NoError(t, err)
		assert.True(t, f.Promoted)
		assert.Zero(t, *compacting.left)
	})
}

// After a compaction at the deletion of the last key, etcd 3.5.6 and 3.5.37 hash the same database differently.
func TestHashesOfMembersWithoutKeysAreNoDifference(t *testing.T) {
	for name, tt := range map[string]struct {
		withoutKeys []types.ID
		promoted    bool
	}{
		"no member has a key":   {withoutKeys: []types.ID{1, 2, clustertest.LearnerID}, promoted: true},
		"the learner has a key": {withoutKeys: []types.ID{1, 2}},
		"the voters have a key": {withoutKeys: []types.ID{clustertest.LearnerID}},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := clustertest.New()
			f.WithoutKeys = tt.withoutKeys
			voters := etcdclient.Hash{Hash: 7, CompactRevision: 3}
			f.Hashes = map[types.ID]etcdclient.Hash{1: voters, 2: voters, clustertest.LearnerID: {Hash: 8, CompactRevision: 3}}

			_, err := run(t.Context(), t, f, time.Minute, fakeClock())

			assert.Equal(t, tt.promoted, f.Promoted, "%s: %v", name, err)
			assert.Equal(t, !tt.promoted, slices.Contains(f.Removed, clustertest.LearnerID), name)
		})
	}
}
