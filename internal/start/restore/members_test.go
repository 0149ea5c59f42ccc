package restore

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/seed"
)

// named returns one member for each letter. A capital letter is a member that has never started.
func named(letters string) (members []seed.Member) {
	for letter := range strings.SplitSeq(letters, "") {
		name := strings.ToLower(letter)
		m := seed.Member{PeerURLs: []string{"http://" + name + ".example.org:2380"}}
		if name == letter {
			m.Name = name
			m.ClientURLs = []string{"http://" + name + ".example.org:2379"}
		}
		members = append(members, m)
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
		removed  int
		origin   Origin
		want     string
	}{
		// --size agrees with the list.
		{"a", isNew, 1, "abc", 0, ListMembers, "a"},
		{"a", existing, 1, "abc", 0, ListMembers, "a"},
		{"ab", existing, 2, "abc", 0, ListMembers, "ab"},
		{"ab", isNew, 2, "abc", 1, ListMembers, "ab"},
		// The list has an entry that the snapshot's cluster has never had.
		{"abx", isNew, 0, "abc", 0, ListMembers, "abx"},
		{"axy", isNew, 0, "abc", 1, ListMembers, "axy"},
		{"abc", existing, 0, "ab", 0, ListMembers, "abc"},
		{"abcd", existing, 0, "ab", 1, ListMembers, "abcd"},
		{"abx", existing, 0, "abc", 0, SnapshotMembers, "abc"},
		{"abc", existing, 0, "bxy", 0, ListMembers, "abc"},
		{"abc", existing, 0, "", 0, ListMembers, "abc"},
		{"abc", isNew, 0, "", 0, ListMembers, "abc"},
		// The snapshot has several members, and this node is one.
		{"abc", isNew, 0, "abc", 0, SnapshotMembers, "abc"},
		{"abc", isNew, 0, "abcde", 0, SnapshotMembers, "abcde"},
		{"abx", isNew, 0, "abc", 1, SnapshotMembers, "abc"},
		{"abxc", existing, 0, "abc", 1, SnapshotMembers, "abc"},
		{"ab", existing, 0, "abc", 0, SnapshotMembers, "abc"},
		{"a", isNew, 0, "abc", 0, SnapshotMembers, "abc"},
		{"a", existing, 0, "ba", 0, SnapshotMembers, "ba"},
		{"a", isNew, 3, "abc", 0, SnapshotMembers, "abc"},
		// The snapshot gives this node no peers.
		{"abc", existing, 0, "a", 2, ListMembers, "abc"},
		{"abc", isNew, 0, "bcd", 1, ListMembers, "abc"},
		{"a", isNew, 0, "a", 0, OnlyThisNode, "a"},
		{"a", isNew, 0, "xyz", 0, OnlyThisNode, "a"},
		{"a", isNew, 0, "xyz", 1, OnlyThisNode, "a"},
		{"a", isNew, 0, "", 0, OnlyThisNode, "a"},
		{"a", existing, 0, "a", 0, UnknownMembers, ""},
		{"a", existing, 3, "xyz", 0, UnknownMembers, ""},
		{"a", existing, 0, "", 0, UnknownMembers, ""},
		// A member has never started.
		{"a", existing, 0, "abcD", 0, SnapshotMembers, "abc"},
		{"abcd", existing, 0, "abcD", 0, SnapshotMembers, "abc"},
		{"abcd", existing, 0, "Abcd", 0, ListMembers, "abcd"},
		{"ab", isNew, 0, "aB", 0, ListMembers, "ab"},
		{"a", isNew, 0, "aB", 0, UnknownMembers, ""},
		{"a", isNew, 0, "Abc", 0, UnknownMembers, ""},
		{"a", isNew, 1, "aB", 0, ListMembers, "a"},
	} {
		s := Settings{List: named(tt.list), Self: named("a")[0], Existing: tt.existing, Size: tt.size}
		got := s.Members(Recorded{Members: named(tt.snapshot), Removed: tt.removed})
		sameName := func(a, b seed.Member) bool { return a.Name == b.Name }
		if got.Origin != tt.origin || !slices.EqualFunc(got.List, named(tt.want), sameName) {
			t.Errorf("%+v: got %v of origin %d", tt, got.List, got.Origin)
		}
	}
}

func TestNamedFileConfirmsOnlyTheListOfANewCluster(t *testing.T) {
	for existing, want := range map[bool]Origin{false: ListMembers, true: SnapshotMembers} {
		s := Settings{List: named("ab"), Self: named("a")[0], Existing: existing, NamedFile: true}
		if got := s.Members(Recorded{Members: named("abc")}); got.Origin != want || s.ReadsSnapshotFirst() != existing {
			t.Errorf("existing %t: origin %d, reads first %t", existing, got.Origin, s.ReadsSnapshotFirst())
		}
	}
}

// Early releases of etcd 3.5 leave every member in the database as it was added.
func TestStartsThatEtcd35DoesNotRecord(t *testing.T) {
	unpublished := named("abcD")
	unpublished[1].ClientURLs = nil
	for name, tt := range map[string]struct {
		snapshot Recorded
		want     int
	}{
		"all others have published": {Recorded{Members: named("abcD"), Version: "3.5.0"}, 3},
		"no client URLs":            {Recorded{Members: unpublished, Version: "3.5.0"}, 4},
		"several without a name":    {Recorded{Members: named("aBC"), Version: "3.5.0"}, 3},
		"etcd 3.6":                  {Recorded{Members: unpublished, Version: "3.6.0"}, 3},
	} {
		if got := tt.snapshot.Started(); len(got) != tt.want {
			t.Errorf("%s: Started = %v, want %d members", name, got, tt.want)
		}
	}
}

func TestMembersOfAnUntidySnapshot(t *testing.T) {
	snapshot := []seed.Member{
		{ID: 1, Name: "a", PeerURLs: []string{"http://b.example.org:2380"}}, // another member has this node's name
		{ID: 2, Name: "renamed", PeerURLs: []string{"http://A.example.org:2380"}},
		{ID: 3, Name: "a", PeerURLs: []string{"http://c.example.org:2380"}, IsLearner: true},
		{ID: 4, Name: "left-over", PeerURLs: []string{"http://b.example.org:2380"}},
		{ID: 5, Name: "no-url"},
	}
	got := Settings{List: named("a"), Self: named("a")[0]}.Members(Recorded{Members: snapshot})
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
