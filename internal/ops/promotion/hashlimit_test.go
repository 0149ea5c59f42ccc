package promotion

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcd/keyhash"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
)

// slowHasher takes the same time for each hash, and then fails with err if that is set.
type slowHasher struct {
	*clustertest.Fake
	each time.Duration
	err  error
}

func (h slowHasher) Hash(ctx context.Context, m etcdclient.Member, revision int64) (etcdclient.Hash, error) {
	if err := errors.Join(sleep.For(ctx, h.each), h.err); err != nil {
		return etcdclient.Hash{}, &etcdclient.Error{Reason: etcdclient.Unreachable, What: "ask " + m.Name, Err: err}
	}
	return h.Fake.Hash(ctx, m, revision)
}

func TestSlowComparisons(t *testing.T) {
	t.Parallel()
	const expired = "comparing the keys took more than 1m0s, so comparisons pause for 16m0s"
	for name, tt := range map[string]struct {
		size    int64
		each    time.Duration
		err     error
		differs bool
		starts  []int  // the minutes in which the comparisons start
		want    string // empty if the learner is promoted
	}{
		"8 GiB on busy members":    {size: 8 << 30, each: 50 * time.Second, starts: []int{0}},
		"the last hash expires":    {each: 25 * time.Second, starts: []int{0, 2, 5, 10, 19, 36, 53}, want: expired},
		"the first hashes differ":  {each: 25 * time.Second, differs: true, starts: []int{0, 2, 5, 10, 19, 36, 53}, want: expired},
		"slow hashes fail in time": {size: 8e9, each: 3 * time.Minute, err: errors.New("reset"), starts: []int{0, 12, 30, 56}, want: "20m0s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := clustertest.New()
			f.Set(clustertest.LearnerID, func(s *etcdclient.Status) { s.DBSize = tt.size })
			if tt.differs {
				f.Hashes[clustertest.LearnerID] = etcdclient.Hash{Hash: 8, CompactRevision: -1}
			}
			began := time.Now()
			var starts []int
			_, err := run(t.Context(), t, f, time.Hour, func(o *Options) {
				o.Clock = func() time.Duration { return time.Since(began) }
				o.Peers = func() (keyhash.Hasher, error) {
					starts = append(starts, int(time.Since(began).Minutes()))
					return slowHasher{f, tt.each, tt.err}, nil
				}
			})
			if f.Promoted != (tt.want == "") || len(f.Removed) > 0 || !strings.Contains(fmt.Sprint(err), tt.want) {
				t.Errorf("%s: promoted %t, removed %v: %v", name, f.Promoted, f.Removed, err)
			}
			if !slices.Equal(starts, tt.starts) {
				t.Errorf("%s: comparisons started in the minutes %v, want %v", name, starts, tt.starts)
			}
		})
	}
}
