package join

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
)

// slowDisks is a cluster that needs half a second to commit a new member.
type slowDisks struct{ *clustertest.Fake }

func (c slowDisks) AddLearner(ctx context.Context, _ []string) (etcdclient.Member, etcdclient.List, error) {
	if err := sleep.For(ctx, 500*time.Millisecond); err != nil {
		return etcdclient.Member{}, etcdclient.List{}, &etcdclient.Error{Reason: etcdclient.Unreachable, Err: err}
	}
	return c.Listed.Members[2], c.Listed, nil
}

func TestAddLearnerOnSlowDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, f := lostVoter(t)
		a.in.Connect = func([]string, etcdclient.DialFunc) (etcdclient.Cluster, error) { return slowDisks{f}, nil }
		a.poll(t)
		if joined, err := a.AddLearner(t.Context(), a.in); joined == nil {
			t.Errorf("the first attempt gave no seed: %v, %v", err, a.Refused)
		}
	})
}
