package restore

import (
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/internal/start/barrier"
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

func TestFollowsPeersChoice(t *testing.T) {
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
		want    string
		bump    uint64
	}{
		{"alone", answers{}, false, "", offer},
		{"a higher ID", answers{"c": chose("c", MinBump+3)}, false, "", offer},
		{"a lower ID", answers{"a": chose("a", MinBump+1), "c": chose("c", MinBump+3)}, false, "a", MinBump + 1},
		{"left out", answers{"a": chose("a", MinBump+1)}, true, "", offer},
		{"no restore", answers{"a": {}}, false, "", offer},
		{"committed", answers{"a": chose("a", 0), "c": committed}, false, "c", MinBump + 3},
		{"an earlier release", answers{"a": chose("a", MinBump+1), "c": chose("", 0)}, false, "a", MinBump},
		{"never below the minimum", answers{"a": chose("a", 1)}, false, "a", MinBump},
	} {
		members := []barrier.Member{{ID: "a"}, {ID: "b"}, {ID: "c"}}
		view := &barrier.View{
			Plan:  barrier.Plan{Self: "b", Members: members},
			Peers: []barrier.PeerView{{Member: members[0], LeftOut: tt.leftOut}, {Member: members[2]}},
		}
		if got, _ := tt.heard.followed(view); got.Snapshot != tt.want || tt.heard.bump(view, offer+1, 1) != tt.bump {
			t.Errorf("%s: follows %q with bump %d", tt.name, got.Snapshot, tt.heard.bump(view, offer+1, 1))
		}
	}
}
