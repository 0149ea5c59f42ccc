package join

import (
	"context"
	"errors"
	"testing"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
)

// proxied is a cluster at whose client URLs always another member answers.
type proxied struct{ *clustertest.Fake }

func (proxied) StatusOf(context.Context, etcdclient.Member) (etcdclient.Status, error) {
	return etcdclient.Status{}, &etcdclient.Error{Reason: etcdclient.Other, What: "ask a member", Err: errors.New("another one answers")}
}

func TestMinRevision(t *testing.T) {
	const revision = 5001 // of each member
	lags := func(_ *testNode, f *clustertest.Fake) { f.Set(1, func(s *etcdclient.Status) { s.Revision = 7 }) }
	down := func(_ *testNode, f *clustertest.Fake) { f.Unreachable[1], f.Unreachable[2] = 1<<20, 1<<20 }
	proxy := func(a *testNode, f *clustertest.Fake) {
		a.List = f.Listed // for its endpoints
		f.Set(2, func(s *etcdclient.Status) { s.ClusterID = f.Listed.ClusterID })
		a.in.Connect = func([]string, etcdclient.DialFunc) (etcdclient.Cluster, error) { return proxied{f}, nil }
	}
	for name, tt := range map[string]struct {
		least  int64
		change func(*testNode, *clustertest.Fake)
		want   Kind
	}{
		"reached, and one member lags": {revision, lags, None},
		"not reached":                  {revision + 1, lags, BehindSnapshot},
		"no status":                    {revision, down, RequestFailed},
		"no status, and no minimum":    {0, down, None},
		"reached behind a proxy":       {revision, proxy, None},
		"not reached behind a proxy":   {revision + 1, proxy, BehindSnapshot},
	} {
		a, f := lostVoter(t)
		f.Listed.Members = f.Listed.Members[:2]
		a.in.EtcdVersion = "3.7.3"
		a.in.MinRevision = tt.least
		tt.change(a, f)
		got := a.poll(t)
		if got.Mine != decision.Absent || a.Cause.Kind != tt.want {
			t.Errorf("%s: %+v, %+v", name, got, a.Cause)
		}
		if got.BehindSnapshot != (tt.want == BehindSnapshot) || got.Retryable != (tt.want == RequestFailed) {
			t.Errorf("%s: %+v", name, got)
		}
		if got.BehindSnapshot && a.Cause.Status.Revision != revision {
			t.Errorf("%s: the cause has the revision %d", name, a.Cause.Status.Revision)
		}
	}
}
