package promotion

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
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

// TestLearnerFailsDuringComparison lets the learner pass the gate, and fail at one of the next requests.
// That proves nothing about its keys.
func TestLearnerFailsDuringComparison(t *testing.T) {
	for _, answers := range []int{1, 2} {
		t.Run(fmt.Sprint("answers=", answers), func(t *testing.T) {
			f := clustertest.New()
			cluster := &failingLearner{f, answers}
			_, err := run(t.Context(), t, f, 30*time.Second, func(o *Options) {
				o.Wait = false
				o.Connect = func([]string, etcdclient.DialFunc) (etcdclient.Cluster, error) { return cluster, nil }
			})
			exittest.WantRefusal(t, err, exit.Disagree, string(exit.ReasonNotYet), "compare the keys", "connection reset")
			if f.Promoted || len(f.Removed) > 0 {
				t.Errorf("promoted: %t, removed: %v; want no change", f.Promoted, f.Removed)
			}
		})
	}
}
