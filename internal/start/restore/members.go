package restore

import (
	"slices"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/seed"
)

// Settings are what a node without a discovery source knows about the members of a restored cluster,
// before it has read the snapshot.
type Settings struct {
	List     peerset.List // etcd's initial-cluster
	Self     seed.Member  // this node's entry in the list
	Existing bool         // initial-cluster-state is "existing"
	Size     int          // the value of --size, or 0 if it is not set
	// NamedFile means that the operator has named one snapshot, and not a location.
	NamedFile bool
	// DefaultList means that List replaces etcd's default list, whose URL the snapshot may have for this node.
	DefaultList bool
}

// Origin is where the members of a restored cluster come from.
type Origin int

// The origins of the members.
const (
	UnknownMembers  Origin = iota // the members are unknown, so no cluster may start
	ListMembers                   // the members are those of initial-cluster
	SnapshotMembers               // the members are those that the snapshot records
	OnlyThisNode                  // the list has only this node, and the snapshot gives it no peers
)

// Members are the members of a restored cluster. All of them are voters.
type Members struct {
	Origin Origin
	List   peerset.List
	Self   string // the name of this node's entry
}

// DescribesNewCluster reports whether initial-cluster has several members and the state "new".
func (s Settings) DescribesNewCluster() bool { return len(s.List) > 1 && !s.Existing }

// ReadsSnapshotFirst reports whether the snapshot must be read before the node may propose a cluster. The list
// of a new cluster may be years old, too. It needs no snapshot only if --size or a named file confirms it.
func (s Settings) ReadsSnapshotFirst() bool {
	return !s.DescribesNewCluster() || (s.Size != len(s.List) && !s.NamedFile)
}

// Members returns the members of a cluster that is restored from a snapshot. initial-cluster may be years
// old, and a snapshot is usually an hour old, so the snapshot wins unless a case gives a reason against
// it. "Who the members are" in docs/design/restore.md has the gaps that remain.
func (s Settings) Members(snapshot Recorded) Members {
	started := snapshot.Started()
	self := s.indexOfSelf(started)
	several := len(s.List) > 1
	listed := Members{Origin: ListMembers, List: s.List, Self: s.Self.Name}
	all := DistinctVoters(snapshot.Members)
	hadPeers := len(all) > 1 && s.indexOfSelf(all) >= 0
	listMayOverrule := !s.Existing || Includes(s.List, started)
	switch {
	case s.Size == len(s.List), s.DescribesNewCluster() && s.NamedFile:
		// The operator has confirmed the list. This is how --size 1 restores alone.
		return listed
	case several && !snapshot.explains(s.List) && listMayOverrule:
		// The list is newer than the snapshot, or describes another cluster. With the state "existing",
		// it counts only if it omits no member that may still have data.
		return listed
	case len(started) > 1 && self >= 0:
		// The list may be incomplete, or name members that were removed long ago.
		return Members{Origin: SnapshotMembers, List: started, Self: started[self].Name}
	case several:
		// The snapshot gives this node no peers, so only the list can name them.
		return listed
	case !s.Existing && !hadPeers:
		// Nothing names a peer. A peer that had never started counts here, because leaving it out must
		// not make this node restore alone.
		return Members{Origin: OnlyThisNode, List: s.List, Self: s.Self.Name}
	}
	// This node had peers, but they are unknown. It needs a complete list, or --size 1.
	return Members{Origin: UnknownMembers}
}

func (s Settings) indexOfSelf(recorded []seed.Member) int {
	if i := indexOf(recorded, s.Self); i >= 0 || !s.DefaultList {
		return i
	}
	return indexOf(recorded, seed.Member{PeerURLs: []string{etcdconf.DefaultPeerURL}})
}

// SizeMatches reports whether --size, if it is set, is the number of the members.
func (s Settings) SizeMatches(m Members) bool { return s.Size == 0 || s.Size == len(m.List) }

// DistinctVoters turns the members in a database into a list of voters with distinct names and peer URLs.
// A member without a name is named by its ID. A database that etcdctl 3.4 has restored may
// contain the same peer URL twice.
func DistinctVoters(stored []seed.Member) peerset.List {
	var members []seed.Member
	for _, m := range stored {
		if len(m.PeerURLs) > 0 {
			m.PeerURLs = hosturl.CanonicalSet(m.PeerURLs)
			members = append(members, m)
		}
	}
	return peerset.List{}.With(members)
}

// Includes reports whether a list has an entry for each of the members. Only peer URLs are compared.
func Includes(list, members []seed.Member) bool {
	return !slices.ContainsFunc(members, func(m seed.Member) bool { return indexOf(list, m) < 0 })
}

// Omitted returns the entries of a list that are not among the members. Only peer URLs are compared.
func Omitted(list, members []seed.Member) []seed.Member {
	return slices.DeleteFunc(slices.Clone(list), func(entry seed.Member) bool { return indexOf(members, entry) >= 0 })
}

func indexOf(list []seed.Member, m seed.Member) int {
	return slices.IndexFunc(list, func(entry seed.Member) bool { return hosturl.Share(entry.PeerURLs, m.PeerURLs) })
}
