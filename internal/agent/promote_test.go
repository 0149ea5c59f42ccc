package agent

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/seed"
)

// TestGate compares every combination of conditions with the rules in words.
func TestGate(t *testing.T) {
	seen := map[Promote]int{}
	for n := range 1 << 9 {
		bit := func(i int) bool { return n>>i&1 == 1 }
		g := Gate{
			Listed: bit(0), Learner: bit(1), Answers: bit(2), Mute: bit(3), Well: bit(4), Near: bit(5), VotersWell: bit(6), Verified: bit(7), Differs: bit(8),
		}
		got := g.Next()
		seen[got]++
		safe := g.Listed && g.Learner && g.Answers && g.Well && g.Near && g.VotersWell && g.Verified && !g.Differs
		if got == PromoteNow && !safe {
			t.Errorf("promoted: %+v", g)
		}
		bad := g.Verified && g.Differs && g.Learner
		if got == PromoteRefuse && !bad {
			t.Errorf("removed for its data: %+v", g)
		}
		if (got == PromoteGone) != !g.Listed || (got == PromoteDone) != (g.Listed && !g.Learner) {
			t.Errorf("%d: %+v", got, g)
		}
		if got == PromoteNudge && g.Answers {
			t.Errorf("given an entry, though it answers: %+v", g)
		}
	}
	for p := PromoteDone; p <= PromoteNow; p++ {
		if seen[p] == 0 {
			t.Errorf("no gate leads to %d", p)
		}
	}
}

// fakeCluster is a cluster of a leader "a", a follower "b" and the learner "c", which
// is the member of the directory under test.
type fakeCluster struct {
	Cluster  // nil: nothing else is called
	list     etcdclient.List
	status   map[types.ID]etcdclient.Status
	mute     map[types.ID]int                 // how often a member does not answer at first
	early    map[types.ID][]etcdclient.Status // what it answers before status
	hash     map[types.ID]etcdclient.Hash
	asked    []int64 // the revisions that were hashed
	hashErr  error
	promote  []error // the result of each try; later ones succeed
	listErr  []error
	oldLists int // how many lists lack the last member at first
	promoted bool
	agreed   int                             // how many endpoints still list the member that is removed
	peers    map[types.ID]etcdclient.Contact // the members that the voters are connected to; nil: they do not say
	removed  []types.ID
	touched  int
	clock    func() time.Duration // nil: the usual one
}

const learnerID = types.ID(0xabcdef)

func newFakeCluster() *fakeCluster {
	f := &fakeCluster{
		peers: map[types.ID]etcdclient.Contact{},
		list: etcdclient.List{ClusterID: 0xc0ffee, Members: []etcdclient.Member{
			{ID: 1, Name: "a", PeerURLs: []string{"http://a:2380"}, ClientURLs: []string{"http://a:2379"}},
			{ID: 2, Name: "b", PeerURLs: []string{"http://b:2380"}, ClientURLs: []string{"http://b:2379"}},
			{ID: learnerID, Name: "c", PeerURLs: []string{"http://c:2380"}, ClientURLs: []string{"http://c:2379"}, IsLearner: true},
		}},
		status: map[types.ID]etcdclient.Status{}, early: map[types.ID][]etcdclient.Status{}, mute: map[types.ID]int{}, hash: map[types.ID]etcdclient.Hash{},
	}
	for _, m := range f.list.Members {
		f.status[m.ID] = etcdclient.Status{MemberID: m.ID, Leader: 1, Version: "3.7.3", Term: 4, Committed: 9000, Applied: 9000, Revision: 5001, IsLearner: m.IsLearner}
		f.hash[m.ID] = etcdclient.Hash{Hash: 7, CompactRevision: -1}
	}
	return f
}

func (f *fakeCluster) set(id types.ID, change func(*etcdclient.Status)) {
	s := f.status[id]
	change(&s)
	f.status[id] = s
}

func next(list *[]error) (err error) {
	if len(*list) > 0 {
		err, *list = (*list)[0], (*list)[1:]
	}
	return err
}

func (f *fakeCluster) List(context.Context) (etcdclient.List, error) {
	if err := next(&f.listErr); err != nil {
		return etcdclient.List{}, err
	}
	l := f.list
	if f.oldLists > 0 {
		f.oldLists--
		l.Members = l.Members[:len(l.Members)-1]
	}
	return l, nil
}

func (f *fakeCluster) StatusOf(ctx context.Context, m etcdclient.Member) (etcdclient.Status, error) {
	if len(m.ClientURLs) == 0 {
		return etcdclient.Status{}, &etcdclient.Error{Reason: etcdclient.Unreachable, What: "ask " + m.Name, Err: errors.New("no answer")}
	}
	return f.Status(ctx, m.ClientURLs[0])
}

func (f *fakeCluster) Status(_ context.Context, endpoint string) (etcdclient.Status, error) {
	for _, m := range f.list.Members {
		if len(m.ClientURLs) == 0 || m.ClientURLs[0] != endpoint {
			continue
		}
		if f.mute[m.ID] > 0 {
			f.mute[m.ID]--
			break
		}
		if early := f.early[m.ID]; len(early) > 0 {
			f.early[m.ID] = early[1:]
			return early[0], nil
		}
		return f.status[m.ID], nil
	}
	return etcdclient.Status{}, &etcdclient.Error{Reason: etcdclient.Unreachable, What: "ask " + endpoint, Err: errors.New("no answer")}
}

func (f *fakeCluster) Promote(_ context.Context, id types.ID, leader etcdclient.Member) error {
	if at := f.status[leader.ID]; at.Leader != leader.ID {
		return &etcdclient.Error{Reason: etcdclient.Other, What: "promote", Err: errors.New("the leader itself must be asked: another one may forget the user")}
	}
	if err := next(&f.promote); err != nil {
		return err
	}
	f.promoted = true
	for i := range f.list.Members {
		if f.list.Members[i].ID == id {
			f.list.Members[i].IsLearner = false
		}
	}
	return nil
}

func (f *fakeCluster) Remove(_ context.Context, id types.ID) error {
	f.removed = append(f.removed, id)
	return nil
}

// Touch writes an entry, which wakes the learner.
func (f *fakeCluster) Touch(context.Context) error {
	f.touched++
	delete(f.mute, learnerID)
	return nil
}

func (f *fakeCluster) Agreed(context.Context, etcdclient.Member) int { return f.agreed }

func (f *fakeCluster) Peers(context.Context, string) (map[types.ID]etcdclient.Contact, error) {
	if f.peers == nil {
		return nil, errors.New("no metrics")
	}
	return f.peers, nil
}

func (*fakeCluster) Close() error { return nil }

func (f *fakeCluster) Hash(_ context.Context, m etcdclient.Member, revision int64) (etcdclient.Hash, error) {
	f.asked = append(f.asked, revision)
	if err := f.hashErr; err != nil {
		f.hashErr = nil
		return etcdclient.Hash{}, err
	}
	return f.hash[m.ID], nil
}

// hasher has a Close of its own.
type hasher struct{ *fakeCluster }

func (hasher) Close() {}

// run promotes the learner in a directory that has joined f.
func (f *fakeCluster) run(ctx context.Context, t *testing.T, timeout time.Duration) (bool, error) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	joined := seed.Joined{ClusterID: 0xc0ffee, Members: slices.Clone(f.list.Members)}
	for _, m := range f.list.Members {
		if m.ID == learnerID {
			joined.Self = m
		}
	}
	if joined.Self.ID == 0 { // it was removed before this run
		joined.Self = seed.Member{ID: learnerID, Name: "c", PeerURLs: []string{"http://c:2380"}, IsLearner: true}
		joined.Members = append(joined.Members, joined.Self)
	}
	plan, err := seed.NewJoiner(seed.Spec{DataDir: dir}, joined)
	if err == nil {
		err = plan.Apply(context.WithoutCancel(ctx), zap.NewNop())
	}
	if err != nil {
		t.Fatal(err)
	}
	changed, _, err := PromoteMember(ctx, Promotion{
		Etcd: &etcdconf.Config{DataDir: dir, ListenClientURLs: []string{"http://c:2379"}}, Wait: true, Timeout: timeout, Log: zap.NewNop(), OnWait: func(progress.Wait) {},
		Admit: func([]string, barrier.DialFunc) (Cluster, error) { return f, nil },
		Peers: func() (Hasher, error) { return hasher{f}, nil },
		clock: f.clock,
	})
	return changed, err
}

// TestPromote: what can happen to a promotion, and how it ends.
func TestPromote(t *testing.T) {
	passes := func(r etcdclient.Reason) error {
		return &etcdclient.Error{Reason: r, What: "promote", Err: errors.New(r.String())}
	}
	const votersDiffer = "the keys of the voters differ from each other"
	for _, tt := range []struct {
		name    string
		arrange func(f *fakeCluster)
		status  exit.Status // 0: it votes
		words   string
	}{
		{"all are healthy", func(*fakeCluster) {}, 0, ""},
		{"it votes already", func(f *fakeCluster) { f.list.Members[2].IsLearner = false }, 0, ""},
		{"promoted meanwhile", func(f *fakeCluster) {
			f.promote = []error{passes(etcdclient.NotLearner)}
		}, 0, ""},
		{"not in sync for etcd yet", func(f *fakeCluster) { f.promote = []error{passes(etcdclient.NotInSync), passes(etcdclient.Unhealthy)} }, 0, ""},
		{"no quorum for a moment", func(f *fakeCluster) { f.listErr = []error{passes(etcdclient.NoQuorum), passes(etcdclient.Unreachable)} }, 0, ""},
		{"the peer port is not there yet", func(f *fakeCluster) { f.hashErr = passes(etcdclient.Unreachable) }, 0, ""},
		{"removed", func(f *fakeCluster) { f.list.Members = f.list.Members[:2] }, exit.Unsafe, "is not listed by cluster c0ffee"},
		{"an old list at first", func(f *fakeCluster) { f.oldLists = 2 }, 0, ""},
		{"another cluster answers", func(f *fakeCluster) { f.list.ClusterID = 9 }, exit.Unsafe, "cluster 9 answers"},
		{"no access", func(f *fakeCluster) { f.listErr = []error{passes(etcdclient.Denied)} }, exit.Config, "ETCDINIT_USER"},
		{"a voter is down", func(f *fakeCluster) { f.mute[2] = 1 << 20 }, exit.Disagree, "no answer"},
		{"one of three voters is down", func(f *fakeCluster) {
			f.list.Members = slices.Insert(f.list.Members, 2, etcdclient.Member{ID: 3, Name: "d", PeerURLs: []string{"http://d:2380"}, ClientURLs: []string{"http://d:2379"}})
			f.mute[3] = 1 << 20
		}, 0, ""},
		{"the leader is asked in vain", func(f *fakeCluster) {
			for _, id := range []types.ID{1, 2} {
				f.set(id, func(s *etcdclient.Status) { s.Leader = 1 })
			}
			f.mute[1] = 1 << 20
		}, exit.Disagree, "none of the voters that answer is the leader: "},
		{"an alarm", func(f *fakeCluster) { f.set(2, func(s *etcdclient.Status) { s.Errors = []string{"alarm:NOSPACE"} }) }, exit.Disagree, "b says: alarm:NOSPACE"},
		{"no leader", func(f *fakeCluster) {
			for _, id := range []types.ID{1, 2} {
				f.set(id, func(s *etcdclient.Status) { s.Leader = 0 })
			}
		}, exit.Disagree, "no leader"},
		{"it lags behind", func(f *fakeCluster) {
			f.set(learnerID, func(s *etcdclient.Status) { s.Applied, s.Revision = 8000, 4001 })
		}, exit.Disagree, "has applied entry 8000 of 9000"},
		{"it is in an older term", func(f *fakeCluster) { f.set(learnerID, func(s *etcdclient.Status) { s.Term = 3 }) }, exit.Disagree, "in term 3 of 4"},
		{"other keys", func(f *fakeCluster) { f.hash[learnerID] = etcdclient.Hash{Hash: 8, CompactRevision: -1} }, exit.Differs, "the hash of its keys is 8"},
		// Its database may be a copy of the wrong one.
		{"the leader has other keys than the follower and the learner", func(f *fakeCluster) { f.hash[1] = etcdclient.Hash{Hash: 8, CompactRevision: -1} }, exit.Differs, votersDiffer},
		{"the follower has other keys than the leader and the learner", func(f *fakeCluster) { f.hash[2] = etcdclient.Hash{Hash: 8, CompactRevision: -1} }, exit.Differs, votersDiffer},
		{"two followers spare the leader the work", func(f *fakeCluster) {
			f.list.Members = slices.Insert(f.list.Members, 2, etcdclient.Member{ID: 3, Name: "d", PeerURLs: []string{"http://d:2380"}, ClientURLs: []string{"http://d:2379"}})
			f.status[3], f.hash[3] = f.status[2], f.hash[2]
			f.set(3, func(s *etcdclient.Status) { s.MemberID = 3 })
			f.hash[1] = etcdclient.Hash{Hash: 8, CompactRevision: -1}
		}, 0, ""},
		// An empty member has applied all entries of a log that seems to begin with the
		// restored database, and has the same hash as the others at its own revision, 1.
		{"no keys at all", func(f *fakeCluster) { f.set(learnerID, func(s *etcdclient.Status) { s.Revision = 1 }) }, exit.Differs, "is at revision 1 instead of 5001"},
		{"no keys at all, and no voter of the same minor", func(f *fakeCluster) {
			f.set(learnerID, func(s *etcdclient.Status) { s.Revision, s.Version = 1, "3.6.1" })
		}, exit.Differs, "is at revision 1 instead of 5001"},
		{"other hashes, and no voter of the same minor", func(f *fakeCluster) {
			f.set(learnerID, func(s *etcdclient.Status) { s.Version = "3.6.1" })
			f.hash[learnerID] = etcdclient.Hash{Hash: 8, CompactRevision: -1}
		}, 0, ""},
		// The voter has applied entry 9001 with revision 5002, but not yet raised its index. The
		// learner gets that entry a moment later.
		{"an entry is being applied", func(f *fakeCluster) {
			for _, id := range []types.ID{1, 2} {
				f.set(id, func(s *etcdclient.Status) { s.Revision = 5002 })
				f.early[id] = []etcdclient.Status{f.status[id], f.status[id]} // the gate, and the comparison
				f.set(id, func(s *etcdclient.Status) { s.Applied = 9001 })
			}
			old := f.status[learnerID]
			f.early[learnerID] = slices.Repeat([]etcdclient.Status{old}, 5)
			f.set(learnerID, func(s *etcdclient.Status) { s.Applied, s.Revision = 9001, 5002 })
		}, 0, ""},
		{"another compaction", func(f *fakeCluster) { f.hash[learnerID] = etcdclient.Hash{Hash: 7, CompactRevision: 12} }, exit.Disagree, "a compaction is under way"},
		{"a voter is down when keys are compared", func(f *fakeCluster) {
			f.hash[learnerID] = etcdclient.Hash{Hash: 8, CompactRevision: -1}
			f.hashErr = passes(etcdclient.Unreachable)
		}, exit.Differs, "the hash of its keys is 8"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			f := newFakeCluster()
			tt.arrange(f)
			voted := !f.list.Members[len(f.list.Members)-1].IsLearner
			timeout := labTime
			if tt.status == exit.Disagree { // these cases wait until their time is over
				timeout = goneTime + time.Second/2
			}
			changed, err := f.run(t.Context(), t, timeout)
			if got := exit.Of(err); got != tt.status || !strings.Contains(fmt.Sprint(err), tt.words) {
				t.Fatalf("status %d, %v; want %d, %q", got, err, tt.status, tt.words)
			}
			if f.promoted != (tt.status == 0 && !voted) || changed != f.promoted {
				t.Errorf("promoted %t, changed %t", f.promoted, changed)
			}
			if want := tt.status == exit.Differs && tt.words != votersDiffer; (len(f.removed) == 1 && f.removed[0] == learnerID) != want {
				t.Errorf("removed %v", f.removed)
			}
			for _, revision := range f.asked {
				if revision != f.status[2].Revision {
					t.Errorf("hashed at revision %d, and not at the voter's", revision)
				}
			}
		})
	}
}

// TestPromoteNudge: a learner that does not answer on an idle cluster gets an entry.
func TestPromoteNudge(t *testing.T) {
	f := newFakeCluster()
	f.mute[learnerID] = 1 << 20
	now := time.Duration(0)
	f.clock = func() time.Duration { now += muteTime / 2; return now }
	if _, err := f.run(t.Context(), t, 30*time.Second); err != nil || f.touched == 0 {
		t.Errorf("%v, %d entries", err, f.touched)
	}
}

// TestPromoteInterrupted: a signal is not a refusal.
func TestPromoteInterrupted(t *testing.T) {
	f := newFakeCluster()
	f.mute[1] = 1 << 20
	ctx, cancel := context.WithCancelCause(t.Context())
	time.AfterFunc(50*time.Millisecond, func() { cancel(errors.New("interrupted")) })
	if _, err := f.run(ctx, t, 0); err == nil || !strings.Contains(err.Error(), "interrupted while waiting for a promotion") {
		t.Errorf("%v", err)
	}
}
