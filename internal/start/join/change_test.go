package join

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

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
		if joined, err := a.AddLearner(t.Context(), a.in, a.in.Plan.Self.PeerURLs); joined == nil {
			t.Errorf("the first attempt gave no seed: %v, %v", err, a.ChangeErr)
		}
	})
}

// refusing is a cluster that rejects every change of its members.
type refusing struct {
	*clustertest.Fake
	err error
}

func (c refusing) Remove(context.Context, types.ID) error { return c.err }

func (c refusing) AddLearner(context.Context, []string) (etcdclient.Member, etcdclient.List, error) {
	return etcdclient.Member{}, etcdclient.List{}, c.err
}

// A change that has failed is not reported as done. Its error is kept for the next poll, and ends the
// run only if waiting cannot help.
func TestFailedChange(t *testing.T) {
	confirmOwn := func(a *testNode) (bool, error) { return a.ConfirmOwnEntry(t.Context(), a.in) }
	removeOwn := func(a *testNode) (bool, error) { return a.RemoveOwnEntry(t.Context(), "") }
	removeLearner := func(a *testNode) (bool, error) { return false, a.RemoveDeadLearner(t.Context(), a.in) }
	addLearner := func(a *testNode) (bool, error) {
		joined, err := a.AddLearner(t.Context(), a.in, a.in.Plan.Self.PeerURLs)
		return joined != nil, err
	}
	for name, tt := range map[string]struct {
		change       func(*testNode) (done bool, err error)
		connectFails bool
	}{
		"remove this node":            {change: removeOwn},
		"add a learner":               {change: addLearner},
		"remove a dead learner":       {change: removeLearner},
		"connect to confirm":          {change: confirmOwn, connectFails: true},
		"connect to remove a learner": {change: removeLearner, connectFails: true},
	} {
		for reason, final := range map[etcdclient.Reason]bool{etcdclient.NoQuorum: false, etcdclient.Other: true} {
			t.Run(name+"/"+reason.String(), func(t *testing.T) {
				failure := &etcdclient.Error{Reason: reason, What: name, Err: errors.New("failed")}
				a, f := lostVoter(t)
				f.Agreeing = 2
				a.in.Connect = func([]string, etcdclient.DialFunc) (etcdclient.Cluster, error) { return refusing{f, failure}, nil }
				a.poll(t)
				if tt.connectFails {
					a.in.Connect = func([]string, etcdclient.DialFunc) (etcdclient.Cluster, error) { return nil, failure }
				}
				done, err := tt.change(a)
				if done || (err != nil) != final || !errors.Is(a.ChangeErr, failure) {
					t.Errorf("done: %t, error: %v, kept for the next poll: %v", done, err, a.ChangeErr)
				}
			})
		}
	}
}

func TestPollFindsThatChangesAreDenied(t *testing.T) {
	a, f := lostVoter(t)
	f.MayChangeErr = &etcdclient.Error{Reason: etcdclient.Denied, What: "ask", Err: errors.New("permission denied")}
	if running := a.poll(t); !running.AccessDenied || !errors.Is(a.Cause.Err, f.MayChangeErr) {
		t.Errorf("got %+v, %+v; want access denied because of %v", running, a.Cause, f.MayChangeErr)
	}
}
