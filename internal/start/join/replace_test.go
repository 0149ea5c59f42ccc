package join

import (
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
)

// twoOfFive is the node "c" with an empty disk in a cluster of five. The voter "e" has lost its
// disk too.
type twoOfFive struct {
	*testNode
	fake *clustertest.Fake
	now  time.Duration
}

const otherLostID = types.ID(5)

func newTwoOfFive(t *testing.T) *twoOfFive {
	t.Helper()
	a, f := lostVoter(t)
	c := &twoOfFive{testNode: a, fake: f, now: time.Hour}
	for i, name := range []string{"d", "e"} {
		id := types.ID(4 + i)
		f.Listed.Members = append(f.Listed.Members, etcdclient.Member{
			ID: id, Name: name, PeerURLs: []string{"http://" + name + ":2380"}, ClientURLs: []string{"http://" + name + ":2379"},
		})
		f.Statuses[id] = f.Statuses[2]
		f.Set(id, func(s *etcdclient.Status) { s.MemberID = id })
	}
	f.Unreachable[otherLostID] = 1 << 20
	a.in.Plan.Members = slices.Clone(f.Listed.Members)
	a.in.View.Peers = []barrier.PeerView{{Member: barrier.Member{PeerURLs: []string{"http://e:2380"}}, Status: barrier.IsWaiting}}
	a.in.ReplaceAfter, a.in.Clock = time.Minute, func() time.Duration { return c.now }
	return c
}

// pollAfter polls when d has passed and the running voters have connected to this node.
func (c *twoOfFive) pollAfter(t *testing.T, d time.Duration) decision.Running {
	t.Helper()
	c.now += d
	for _, from := range []string{"1", "2", "4", "5"} {
		if from != "5" || c.fake.Unreachable[otherLostID] == 0 {
			c.request(from, clustertest.LearnerID, "http://"+from+":2380")
		}
	}
	return c.poll(t)
}

// TestOtherLostVoter changes the other lost voter between two polls that are --replace-after apart.
func TestOtherLostVoter(t *testing.T) {
	lost := func(*twoOfFive) {}
	status := func(s barrier.PeerStatus) func(*twoOfFive) {
		return func(c *twoOfFive) { c.in.View.Peers[0].Status = s }
	}
	runs := func(c *twoOfFive) {
		c.in.View.Peers[0].Status, c.fake.Unreachable[otherLostID] = barrier.OtherCluster, 0
	}
	for _, tt := range []struct {
		name          string
		first, second func(*twoOfFive)
		cause         Kind
		elapsed       bool
	}{
		{"stays lost", lost, lost, GracePeriod, true},
		{"removes itself", lost, func(c *twoOfFive) { c.fake.Listed.Members = c.fake.Listed.Members[:4] }, GracePeriod, true},
		{"gets its volume back", lost, runs, GracePeriod, true},
		{"is lost only now", runs, func(c *twoOfFive) {
			c.in.View.Peers[0].Status, c.fake.Unreachable[otherLostID] = barrier.IsWaiting, 1<<20
		}, GracePeriod, false},
		{"its agent exits", lost, status(barrier.Unreachable), VoterUnreachable, false},
		{"its agent has another plan", lost, status(barrier.OtherPlan), VoterUnreachable, false},
		{"sends from another host", lost, func(c *twoOfFive) {
			c.fake.Contacts[otherLostID] = etcdclient.Contact{Received: 10}
		}, StillSends, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newTwoOfFive(t)
			tt.first(c)
			if r := c.pollAfter(t, 0); !r.OthersHealthy || r.GraceElapsed {
				t.Fatalf("first poll: %+v, %+v", r, c.Cause)
			}
			tt.second(c)
			if r := c.pollAfter(t, time.Minute); r.GraceElapsed != tt.elapsed || c.Cause.Kind != tt.cause {
				t.Errorf("second poll: %+v, %+v", r, c.Cause)
			}
		})
	}
}

// TestRemovalBesideLostVoter checks that every remaining voter must confirm the removal, and that
// the other lost voter then has a limited time to remove itself.
func TestRemovalBesideLostVoter(t *testing.T) {
	c := newTwoOfFive(t)
	for agreeing, want := range []bool{false, false, false, true} {
		c.ChangeErr, c.fake.Agreeing = nil, agreeing
		c.pollAfter(t, 0)
		if got, err := c.ConfirmOwnEntry(t.Context(), c.in); got != want || err != nil {
			t.Fatalf("%d voters agree: confirmed %t, %v", agreeing, got, err)
		}
	}
	if slices.Contains(c.Endpoints, "http://e:2379") {
		t.Errorf("the lost voter is asked: %v", c.Endpoints)
	}
	_, err := c.RemoveOwnEntry(t.Context(), decision.RuleReplaceLostVoter)
	if err != nil || !slices.Equal(c.fake.Removed, []types.ID{clustertest.LearnerID}) {
		t.Fatalf("removed %v: %v", c.fake.Removed, err)
	}
	c.fake.Listed.Members = slices.Delete(c.fake.Listed.Members, 2, 3)
	if r := c.pollAfter(t, ContactTime-1); !r.OwnVoterJustRemoved || r.OthersLost != 1 {
		t.Errorf("just after the removal: %+v", r)
	}
	if r := c.pollAfter(t, 1); r.OwnVoterJustRemoved {
		t.Errorf("later: %+v", r)
	}
}

// TestSlowPolls checks that a slow cluster is acted on in the end, and a long pause never.
func TestSlowPolls(t *testing.T) {
	for _, tt := range []struct {
		name    string
		took    []time.Duration // seconds
		expired []bool
	}{
		{"quick", []time.Duration{3}, []bool{false}},
		{"always slow", []time.Duration{10, 10, 10}, []bool{true, true, false}},
		{"a pause after a slow poll", []time.Duration{4, 30}, []bool{true, true}},
		{"the limit falls back", []time.Duration{4, 1, 4}, []bool{true, false, true}},
		{"long pauses", slices.Repeat([]time.Duration{61}, 8), slices.Repeat([]bool{true}, 8)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newTwoOfFive(t)
			core, logs := observer.New(zap.WarnLevel)
			c.in.Log = zap.New(core)
			for i, took := range tt.took {
				c.in.Callers = func(string, string) []barrier.Caller { // once in the middle of each poll
					c.now += took * time.Second
					return nil
				}
				c.poll(t)
				got := c.ExpirePoll(c.now)
				if logged := len(logs.TakeAll()) == 1; got != tt.expired[i] || logged != got || c.Running.Polled == got {
					t.Errorf("poll %d: expired %t, logged %t, %+v", i, got, logged, c.Running)
				}
			}
		})
	}
}

// TestWildcardClientURLs checks that a member that advertises 0.0.0.0 is reached at its peer host.
func TestWildcardClientURLs(t *testing.T) {
	a, _ := lostVoter(t)
	wildcard := []string{"http://0.0.0.0:2379"}
	a.in.Disk = decision.DiskJoining
	a.in.View.Peers = []barrier.PeerView{{LastProbe: barrier.ProbeResult{
		Members: []barrier.Member{{PeerURLs: []string{"http://a:2380"}, ClientURLs: wildcard}},
	}}}
	a.in.State.Members = []etcdclient.Member{{ID: 2, PeerURLs: []string{"http://b:2380"}, ClientURLs: wildcard}}
	a.poll(t)
	if want := []string{"http://a:2379", "http://b:2379"}; !slices.Equal(a.Endpoints, want) {
		t.Errorf("endpoints %v, want %v", a.Endpoints, want)
	}
}

// TestQuotaUnderAlarm checks that a full cluster is reported as such, and not as a wrong quota here.
func TestQuotaUnderAlarm(t *testing.T) {
	a, f := lostVoter(t)
	a.in.ConfigComplete = true
	f.Set(1, func(s *etcdclient.Status) { s.DBSize, s.Errors = 3<<30, []string{"alarm:NOSPACE"} })
	if r := a.poll(t); r.OverLocalQuota || a.Cause.Kind != VoterAlarm {
		t.Errorf("under the alarm: %+v, %+v", r, a.Cause)
	}
	f.Set(1, func(s *etcdclient.Status) { s.Errors = nil })
	if r := a.poll(t); !r.OverLocalQuota {
		t.Errorf("after the alarm: %+v", r)
	}
}
