package restore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/storage/snapshot"
	"github.com/etcdinit/etcdinit/seed"
)

func TestRevisionTarget(t *testing.T) {
	t.Parallel()
	now := time.Date(2027, time.May, 1, 0, 0, 0, 0, time.UTC)
	unset, growth := RevisionTarget(time.Unix(0, 0)), RevisionTarget(now.Add(time.Second))-RevisionTarget(now)
	if unset != MinBump || growth != 100_000 {
		t.Errorf("%d with a clock that is not set, and %d more in a second", unset, growth)
	}
}

func TestDefaultBump(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ target, revision, want uint64 }{
		{3e12, 5, 3e12}, {3e12, 3e12 - 7, 3e12}, {3e12, 3e12, 6e12}, {3e12, 6e12, 9e12}, {MinBump, MinBump - 1, 2*MinBump - 1},
	} {
		if got := tt.revision + DefaultBump(tt.target, tt.revision); got != tt.want {
			t.Errorf("%+v: raised to %d", tt, got)
		}
	}
}

func TestFollowsPeersBump(t *testing.T) {
	t.Parallel()
	const offer = MinBump + 2
	chose := func(name string, bump uint64) barrier.Answer {
		return barrier.Answer{Content: "a snapshot", Restore: barrier.Restore{Snapshot: name, Bump: bump}}
	}
	committed := chose("c", MinBump+3)
	committed.Roster = seed.Roster{{}}
	for _, tt := range []struct {
		name    string
		heard   answers
		leftOut bool // member a
		bump    uint64
	}{
		{"alone", answers{}, false, offer},
		{"a higher ID", answers{"c": chose("c", MinBump+3)}, false, offer},
		{"a lower ID", answers{"a": chose("a", MinBump+1), "c": chose("c", MinBump+3)}, false, MinBump + 1},
		{"left out", answers{"a": chose("a", MinBump+1)}, true, offer},
		{"no restore", answers{"a": {}}, false, offer},
		{"committed", answers{"a": chose("a", 0), "c": committed}, false, MinBump + 3},
		{"a fixed bump", answers{"a": chose("a", MinBump+1), "c": chose("", 0)}, false, MinBump},
		{"never below the minimum", answers{"a": chose("a", 1)}, false, MinBump},
	} {
		if got := tt.heard.bump(viewOfB(tt.leftOut), offer+1, 1); got != tt.bump {
			t.Errorf("%s: bump %d, want %d", tt.name, got, tt.bump)
		}
	}
}

// viewOfB is what the second of the members a, b and c sees.
func viewOfB(withoutA bool) *barrier.View {
	members := []barrier.Member{{ID: "a"}, {ID: "b"}, {ID: "c"}}
	return &barrier.View{
		Plan:  barrier.Plan{SelfID: "b", Members: members},
		Peers: []barrier.PeerView{{Member: members[0], LeftOut: withoutA}, {Member: members[2]}},
	}
}

func TestFollowsTheBestSnapshot(t *testing.T) {
	t.Parallel()
	const (
		older   = "etcd-20260301T010000.000Z-a1-r5.db"
		own     = "etcd-20260301T020000.000Z-a1-r6.db"
		newer   = "etcd-20260301T030000.000Z-a1-r7.db"
		emptied = "etcd-20260301T040000.000Z-b2-r1.db"
	)
	announces := func(restores, chosen string) barrier.Answer {
		return barrier.Answer{Restore: barrier.Restore{Snapshot: restores, OwnChoice: chosen}}
	}
	committed := announces(older, "")
	committed.Roster = seed.Roster{{}}
	for name, tt := range map[string]struct {
		heard    answers
		withoutA bool
		want     string
	}{
		"alone":                 {answers{}, false, ""},
		"older, at a lower ID":  {answers{"a": announces(older, older)}, false, ""},
		"newer, at a higher ID": {answers{"a": announces(older, older), "c": announces(newer, newer)}, false, newer},
		"left out":              {answers{"a": announces(newer, newer)}, true, ""},
		"only followed":         {answers{"a": announces(newer, older)}, false, ""},
		"ambiguous":             {answers{"a": announces(newer, newer), "c": announces(emptied, emptied)}, false, ""},
		"committed":             {answers{"a": announces(newer, newer), "c": committed}, false, older},
		"no choice of its own":  {answers{"a": announces(newer, "")}, false, ""},
	} {
		if got := tt.heard.peerChoiceToFollow(viewOfB(tt.withoutA), snapshot.Offer{Name: own}); got != tt.want {
			t.Errorf("%s: follows %q, want %q", name, got, tt.want)
		}
	}
}

func TestAnnouncesWhatItRestores(t *testing.T) {
	t.Parallel()
	s := State{own: ownChoice{Offer: snapshot.Offer{Name: "a.db", Revision: 5}}, chosen: locationChoice{name: "b.db", fromPeer: true}}
	if got, want := s.AnnouncedChoice(), (barrier.Restore{Snapshot: "b.db", OwnChoice: "a.db", Revision: 5}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	s.own = ownChoice{} // it has followed a committed peer
	assert.Equal(t, barrier.Restore{Snapshot: "b.db"}, s.AnnouncedChoice())
}
