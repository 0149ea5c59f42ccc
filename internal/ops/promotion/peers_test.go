package promotion

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
	"github.com/etcdinit/etcdinit/seed"
)

// peerAnswer is what the member's own peer port returns.
type peerAnswer struct {
	list etcdclient.List
	err  error
}

func TestPeerPort(t *testing.T) {
	failure := func(r etcdclient.Reason) error {
		return &etcdclient.Error{Reason: r, What: "list", Err: errors.New(r.String())}
	}
	entry := func(isLearner bool, clientURLs ...string) peerAnswer {
		mine := etcdclient.Member{ID: clustertest.LearnerID, Name: "c", IsLearner: isLearner, ClientURLs: clientURLs}
		return peerAnswer{list: etcdclient.List{ClusterID: 0xc0ffee, Members: []etcdclient.Member{mine}}}
	}
	denied, unreachable := failure(etcdclient.Denied), failure(etcdclient.Unreachable)
	voter, learner, starting := entry(false, "http://c:2379"), entry(true, "http://c:2379"), entry(false)
	down := peerAnswer{err: unreachable}
	foreign := voter
	foreign.list.ClusterID = 9
	for _, tt := range []struct {
		name          string
		client        error
		before, after peerAnswer // The answer changes after two seconds.
		status        exit.Status
		timesOut      bool
	}{
		{"a voter without a login", denied, voter, voter, 0, false},
		{"a voter without a client port", unreachable, voter, voter, 0, false},
		{"a voter without a quorum", failure(etcdclient.NoQuorum), voter, voter, 0, false},
		{"a voter whose etcd starts later", denied, down, voter, 0, false},
		{"a voter that replays its log", denied, learner, voter, 0, false},
		{"a learner without a login", denied, starting, learner, exit.Config, false},
		{"a learner without a client port", unreachable, starting, learner, exit.Disagree, true},
		{"a learner that has just started", denied, starting, starting, exit.Disagree, true},
		{"etcd does not run", denied, down, down, exit.Disagree, true},
		{"another cluster's peer port", denied, foreign, foreign, exit.Disagree, true},
		{"the peer port denies access too", denied, peerAnswer{err: denied}, voter, exit.Config, false},
		{"several clusters", &exit.Error{Status: exit.Unusable, Err: unreachable}, voter, voter, exit.Unusable, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				changed, err := run(t.Context(), t, clustertest.New(), time.Minute, func(o *Options) {
					o.Clock = func() time.Duration { return time.Hour + time.Since(start) }
					o.Connect = func([]string, etcdclient.DialFunc) (etcdclient.Cluster, error) { return nil, tt.client }
					o.PeerList = func(_ context.Context, url string) (etcdclient.List, error) {
						switch {
						case url != "http://c:2380": // As with --listen-self, only the stored URL works.
							return etcdclient.List{}, cmp.Or(tt.before.err, unreachable)
						case time.Since(start) < 2*time.Second:
							return tt.before.list, tt.before.err
						}
						return tt.after.list, tt.after.err
					}
				})
				if took := time.Since(start); changed || exit.Of(err) != tt.status || (took >= time.Minute) != tt.timesOut {
					t.Errorf("changed %t, status %d after %s: %v", changed, exit.Of(err), took, err)
				}
			})
		})
	}
}

// TestClusterOverrulesPeerPort: the peer port is not asked once the cluster has listed a learner.
func TestClusterOverrulesPeerPort(t *testing.T) {
	f := clustertest.New()
	f.ListErrs = []error{nil, &etcdclient.Error{Reason: etcdclient.Unreachable, What: "list", Err: errors.New("no answer")}}
	own := etcdclient.List{ClusterID: f.Listed.ClusterID, Members: slices.Clone(f.Listed.Members)}
	own.Members[2].IsLearner = false
	changed, err := run(t.Context(), t, f, time.Minute, func(o *Options) {
		o.PeerList = func(context.Context, string) (etcdclient.List, error) { return own, nil }
	})
	if !changed || err != nil {
		t.Errorf("changed %t, %v", changed, err)
	}
}

// With --listen-self, nothing answers on loopback. The seed metadata of a bootstrap lists no members.
func TestFoundingMemberAsksItsOwnPeerURL(t *testing.T) {
	const peerURL = "http://c:2380"
	self := seed.Member{Name: "c", PeerURLs: []string{peerURL}, ClientURLs: []string{"http://c:2379"}}
	dataDir := t.TempDir()
	plan, err := seed.New(seed.Spec{DataDir: dataDir, Token: "token", Self: self.Name, Members: []seed.Member{self}})
	require.NoError(t, err)
	require.NoError(t, plan.Apply(t.Context(), zap.NewNop()))
	unreachable := &etcdclient.Error{Reason: etcdclient.Unreachable, What: "list", Err: errors.New("refused")}

	synctest.Test(t, func(t *testing.T) {
		changed, err := run(t.Context(), t, clustertest.New(), time.Minute, func(o *Options) {
			o.Etcd.DataDir = dataDir
			o.Connect = func([]string, etcdclient.DialFunc) (etcdclient.Cluster, error) { return nil, unreachable }
			o.PeerList = func(_ context.Context, url string) (etcdclient.List, error) {
				if url != peerURL {
					return etcdclient.List{}, unreachable
				}
				return etcdclient.List{ClusterID: plan.ClusterID, Members: plan.Members}, nil
			}
		})
		require.NoError(t, err)
		require.False(t, changed)
	})
}
