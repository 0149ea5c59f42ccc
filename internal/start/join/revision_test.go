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
		behind bool
		cause  Kind
	}{
		"reached, and one member lags": {revision, lags, false, None},
		"not reached":                  {revision + 1, lags, true, None},
		"no status":                    {revision, down, false, RequestFailed},
		"no status, and no minimum":    {0, down, false, None},
		"reached behind a proxy":       {revision, proxy, false, None},
		"not reached behind a proxy":   {revision + 1, proxy, true, None},
	} {
		a, f := lostVoter(t)
		f.Listed.Members = f.Listed.Members[:2]
		a.in.EtcdVersion = "3.7.3"
		a.in.MinRevision = tt.least
		tt.change(a, f)
		got := a.poll(t)
		if got.OwnEntry != decision.NoEntry || a.Cause.Kind != tt.cause {
			t.Errorf("%s: got %+v, %+v; want no entry and the cause %v", name, got, a.Cause, tt.cause)
		}
		if got.BehindSnapshot != tt.behind || got.Retryable != (tt.cause == RequestFailed) {
			t.Errorf("%s: got %+v; want BehindSnapshot %t, Retryable %t", name, got, tt.behind, tt.cause == RequestFailed)
		}
		if got.BehindSnapshot && a.Revision != revision {
			t.Errorf("%s: the revision is %d", name, a.Revision)
		}
	}
}
