package restore

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/seed"
)

// named returns one member for each letter.
func named(letters string) (members []seed.Member) {
	for name := range strings.SplitSeq(letters, "") {
		members = append(members, seed.Member{Name: name, PeerURLs: []string{"http://" + name + ".example.org:2380"}})
	}
	return members
}

func TestMembers(t *testing.T) {
	const isNew, existing = false, true
	for _, tt := range []struct {
		list     string
		existing bool
		size     int
		snapshot string
		origin   Origin
		want     string
	}{
		{"a", isNew, 1, "abc", ListMembers, "a"},
		{"a", existing, 1, "abc", ListMembers, "a"},
		{"ab", existing, 2, "abc", ListMembers, "ab"},
		{"ab", isNew, 0, "abc", ListMembers, "ab"},
		{"abx", isNew, 0, "abc", ListMembers, "abx"},
		{"abc", existing, 0, "abc", ListMembers, "abc"},
		{"abc", existing, 0, "ab", ListMembers, "abc"},
		{"abc", existing, 0, "a", ListMembers, "abc"},
		{"abc", existing, 0, "bxy", ListMembers, "abc"},
		{"abc", existing, 0, "", ListMembers, "abc"},
		{"ab", existing, 0, "abc", SnapshotMembers, "abc"},
		{"abx", existing, 0, "abc", SnapshotMembers, "abc"},
		{"a", isNew, 0, "abc", SnapshotMembers, "abc"},
		{"a", existing, 0, "ba", SnapshotMembers, "ba"},
		{"a", isNew, 3, "abc", SnapshotMembers, "abc"},
		{"a", isNew, 0, "a", OnlyThisNode, "a"},
		{"a", isNew, 0, "xyz", OnlyThisNode, "a"},
		{"a", isNew, 0, "", OnlyThisNode, "a"},
		{"a", existing, 0, "a", Nobody, ""},
		{"a", existing, 3, "xyz", Nobody, ""},
		{"a", existing, 0, "", Nobody, ""},
	} {
		s := Settings{List: named(tt.list), Self: named("a")[0], Existing: tt.existing, Size: tt.size}
		got := s.Members(named(tt.snapshot))
		sameName := func(a, b seed.Member) bool { return a.Name == b.Name }
		if got.Origin != tt.origin || !slices.EqualFunc(got.List, named(tt.want), sameName) {
			t.Errorf("%+v: got %v of origin %d", tt, got.List, got.Origin)
		}
	}
}

// A snapshot from before the removal still has the node, although its cluster runs without it.
func TestRejoiningNodeTakesNoPartInARestore(t *testing.T) {
	for _, list := range []string{"a", "ab", "abc"} {
		for _, snapshot := range []string{"xyz", "abc"} {
			for _, size := range []int{0, len(list)} {
				s := Settings{List: named(list), Self: named("a")[0], Existing: list != "a", Size: size, Rejoining: true}
				if got := s.Members(named(snapshot)); got.Origin != Nobody {
					t.Errorf("list %s, snapshot %s, size %d: %+v", list, snapshot, size, got)
				}
			}
		}
	}
}

func TestMembersOfAnUntidySnapshot(t *testing.T) {
	snapshot := []seed.Member{
		{ID: 1, Name: "a", PeerURLs: []string{"http://b.example.org:2380"}}, // another member has this node's name
		{ID: 2, Name: "renamed", PeerURLs: []string{"http://A.example.org:2380"}},
		{ID: 3, PeerURLs: []string{"http://c.example.org:2380"}, IsLearner: true},
		{ID: 4, Name: "left-over", PeerURLs: []string{"http://b.example.org:2380"}},
		{ID: 5, Name: "no-url"},
	}
	got := Settings{List: named("a"), Self: named("a")[0]}.Members(snapshot)
	var entries []string
	for _, m := range got.List {
		entries = append(entries, m.Name+"="+m.PeerURLs[0])
		if m.IsLearner {
			t.Errorf("%s is a learner", m.Name)
		}
	}
	want := []string{"a=http://b.example.org:2380", "renamed=http://a.example.org:2380", "3=http://c.example.org:2380"}
	if got.Self != "renamed" || !slices.Equal(entries, want) {
		t.Errorf("%s of %q", got.Self, entries)
	}
}
