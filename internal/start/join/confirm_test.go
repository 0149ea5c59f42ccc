package join

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
)

// traffic is what each voter reports about the member with this node's URLs.
func traffic(received uint64) map[types.ID]etcdclient.Contact {
	return map[types.ID]etcdclient.Contact{clustertest.LearnerID: {Received: received}}
}

// A slow round lies between the last poll and the removal, and the member may return in that time.
func TestTrafficAfterTheLastPollPreventsRemoval(t *testing.T) {
	for name, tt := range map[string]struct {
		afterRound map[types.ID]etcdclient.Contact
		want       Kind
	}{
		"still gone":             {traffic(10), GracePeriod},
		"the voters restarted":   {traffic(0), GracePeriod},
		"serves again":           {traffic(11), StillSends},
		"the traffic is unknown": {nil, NoMetrics},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, f := lostVoter(t)
				booted := time.Now().Add(-time.Hour)
				a.in.Clock = func() time.Duration { return time.Since(booted) }
				a.in.ReplaceAfter = time.Minute
				f.Agreeing = 2
				f.Contacts = traffic(10)
				poll := func() decision.Running {
					a.request("1", clustertest.LearnerID, "http://a:2380")
					a.request("2", clustertest.LearnerID, "http://b:2380")
					return a.poll(t)
				}
				poll()
				time.Sleep(a.in.ReplaceAfter)
				require.True(t, poll().GraceElapsed)

				time.Sleep(38 * time.Second)
				f.Contacts = tt.afterRound
				confirmed, err := a.ConfirmOwnEntry(t.Context(), a.in)
				require.NoError(t, err)
				assert.Equal(t, tt.want, a.Cause.Kind)
				require.Equal(t, tt.want == GracePeriod, confirmed)
				if confirmed {
					return
				}
				assert.False(t, a.Running.GraceElapsed)

				f.Contacts = traffic(10)
				assert.False(t, poll().GraceElapsed, "the grace period starts again")
				time.Sleep(a.in.ReplaceAfter)
				assert.True(t, poll().GraceElapsed)
			})
		})
	}
}

func TestMixedSchemesAreNamedAsTheCause(t *testing.T) {
	for _, mixed := range []bool{false, true} {
		a, f := lostVoter(t)
		f.Agreeing = 1
		if mixed {
			f.Listed.Members[0].ClientURLs = []string{"https://a:2379"}
		}
		a.poll(t)

		confirmed, err := a.ConfirmOwnEntry(t.Context(), a.in)

		require.NoError(t, err)
		assert.False(t, confirmed)
		require.ErrorContains(t, a.ChangeErr, "1 members list it as before, 2 must")
		assert.Equal(t, mixed, strings.Contains(a.ChangeErr.Error(), "add an https client URL to b"), a.ChangeErr)
	}
}

func TestUnstartedVoterHasNoScheme(t *testing.T) {
	secure := etcdclient.Member{ClientURLs: []string{"https://a:2379"}}
	assert.Empty(t, schemeProblem([]etcdclient.Member{secure, {}}))
	assert.NotEmpty(t, schemeProblem([]etcdclient.Member{secure, {ClientURLs: []string{"http://b:2379"}}}))
}

func TestLearnerIsConfirmedWithoutTraffic(t *testing.T) {
	a, f := lostVoter(t)
	f.Listed.Members[2].IsLearner = true
	f.Agreeing = 2
	f.Contacts = nil
	require.Equal(t, decision.StartedLearner, a.poll(t).OwnEntry)
	confirmed, err := a.ConfirmOwnEntry(t.Context(), a.in)
	require.NoError(t, err)
	assert.True(t, confirmed)
}
