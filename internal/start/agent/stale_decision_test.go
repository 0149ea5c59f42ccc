package agent

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
	"github.com/etcdinit/etcdinit/seed"
)

// suspendTime makes any round too old to act on.
const suspendTime = barrier.RoundTime + roundGraceTime + time.Millisecond

var errIntercepted = errors.New("the test has intercepted this change")

// interceptor records the attempts to change the disk or the cluster, and fails each of them.
type interceptor struct {
	*clustertest.Fake
	attempts []string
}

func (i *interceptor) record(change string) error {
	i.attempts = append(i.attempts, change)
	return errIntercepted
}

func (i *interceptor) Remove(context.Context, types.ID) error { return i.record("remove member") }

func (i *interceptor) AddLearner(context.Context, []string) (etcdclient.Member, etcdclient.List, error) {
	return etcdclient.Member{}, etcdclient.List{}, i.record("add learner")
}

// intercepted returns an agent that has just asked its peers and its cluster. Its clock stands still.
func intercepted(t *testing.T) (*agent, *interceptor) {
	t.Helper()
	a, f, _ := newPollingAgent(t)
	f.Agreeing = 2
	i := &interceptor{Fake: f}
	a.Connect = func([]string, etcdclient.DialFunc) (etcdclient.Cluster, error) { return i, nil }
	a.clock = func() time.Duration { return time.Hour }
	a.dirOps.prepare = func(seed.Spec, *zap.Logger) error { return i.record("prepare") }
	a.dirOps.apply = func(*seed.Plan, context.Context, *zap.Logger) error { return i.record("write seed") }
	a.dirOps.release = func(*seed.State) error { return i.record("release") }
	a.dirOps.withdraw = func(*seed.State, *zap.Logger) ([]string, error) { return nil, i.record("move seed aside") }
	a.useEmptyDataDir(t)
	a.mustPoll(t)
	a.roundBegan = a.clock()
	return a, i
}

// TestNoStepFromStaleDecision: a step changes nothing if the process was suspended after it asked its peers, or if
// the directory has changed since. TestNoWithdrawalFromOldRound covers the withdrawal, which has its own loop.
func TestNoStepFromStaleDecision(t *testing.T) {
	t.Parallel()
	unchanged := func(*agent, *interceptor) {}
	joining := func(a *agent, _ *interceptor) {
		a.disk = decision.DiskJoining
		a.state.Pending = true
	}
	for _, tt := range []struct {
		name    string
		step    decision.Step
		arrange func(*agent, *interceptor)
		change  string // the first one that the step attempts
	}{
		{"prepare", decision.StepPrepare, unchanged, "prepare"},
		{"commit", decision.StepCommit, unchanged, "write seed"},
		{"release", decision.StepRelease, unchanged, "release"},
		{"replace a voter", decision.StepAddLearner, unchanged, "remove member"},
		{"add a learner", decision.StepAddLearner, func(a *agent, _ *interceptor) {
			a.join.tracker.Running.OwnEntry = decision.NoEntry
		}, "add learner"},
		{"remove a dead learner", decision.StepRemoveLearner, unchanged, "remove member"},
		{"set a seed aside", decision.StepSetAside, joining, "move seed aside"},
		{"give up a join", decision.StepGiveUp, joining, "remove member"},
		{"copy the database", decision.StepCopy, func(a *agent, i *interceptor) {
			a.NoDatabaseCopy = true // The step then only deletes the staged files, and inspects the result.
			a.dirOps.inspect = func(string, string) (*seed.State, error) { return nil, i.record("finish copy") }
		}, "finish copy"},
	} {
		for cause, makeStale := range map[string]func(*testing.T, *agent){
			"an old round": func(_ *testing.T, a *agent) { a.roundBegan -= suspendTime },
			"a changed directory": func(t *testing.T, a *agent) {
				require.NoError(t, seed.Prepare(a.seedSpec(*a.discovered), zap.NewNop()))
			},
		} {
			t.Run(tt.name+" after "+cause, func(t *testing.T) {
				a, changes := intercepted(t)
				tt.arrange(a, changes)
				makeStale(t, a)
				done, err := a.act(t.Context(), decision.Outcome{Step: tt.step})
				assert.NoError(t, err)
				assert.False(t, done)
				assert.Empty(t, changes.attempts)
			})
		}
		t.Run(tt.name+" while the decision holds", func(t *testing.T) {
			a, changes := intercepted(t)
			tt.arrange(a, changes)
			_, err := a.act(t.Context(), decision.Outcome{Step: tt.step})
			assert.ErrorContains(t, err, errIntercepted.Error())
			assert.Equal(t, []string{tt.change}, changes.attempts)
		})
	}
}

// The peers may have been released since a round during which the process was suspended.
func TestNoWithdrawalFromOldRound(t *testing.T) {
	t.Parallel()
	_, nodes, roster := pendingTrio(t, 1)
	var now atomic.Int64
	now.Store(int64(time.Hour))
	var awake atomic.Bool
	for _, peer := range nodes[1:] {
		answer := peer.committedAnswer(t, barrier.Committed, roster, "nonce")
		peer.serve(t, peer.ip, fakeAgent(func() *barrier.Answer {
			if !awake.Load() {
				now.Add(int64(time.Minute))
			}
			return answer
		}))
	}
	cfg := nodes[0].config(t, withTimeout(labTime))
	cfg.clock = func() time.Duration { return time.Duration(now.Load()) }
	agreeingRounds := 0
	cfg.OnWait = func(w progress.Wait) {
		agreeingRounds++
		if w.Cause != "" { // A peer has not answered in time, so the proof begins again.
			agreeingRounds = 0
		}
		if agreeingRounds == 2 { // The proof is complete.
			awake.Store(true)
		}
		now.Add(int64(barrier.ProofTime))
	}
	aside, err := withdraw(t.Context(), cfg)
	require.NoError(t, err)
	assert.NotEmpty(t, aside)
	assert.True(t, awake.Load(), "the seed was withdrawn on an old round")
}

// A learner that this run may have added must not be taken for one that was added by hand.
func TestFailedAdditionCountsAsMemberChange(t *testing.T) {
	t.Parallel()
	a, _ := intercepted(t)
	a.join.tracker.Running.OwnEntry = decision.NoEntry
	require.False(t, a.input(false).BeganMemberChange)
	require.Error(t, a.addLearner(t.Context(), decision.Outcome{}))
	assert.True(t, a.input(false).BeganMemberChange)
}
