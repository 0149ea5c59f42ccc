package restore

import (
	"slices"

	"github.com/etcdinit/etcdinit/internal/base/etcdversion"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/seed"
)

// Recorded is what a snapshot records about the members of its cluster. The zero value stands for a
// location without a snapshot.
type Recorded struct {
	Members []seed.Member
	Removed int    // how many members were removed; a database keeps only their IDs
	Version string // the storage or cluster version
}

// Started returns the members that may have a disk with data. It omits those that were added and have
// never started.
func (r Recorded) Started() peerset.List {
	started := slices.DeleteFunc(slices.Clone(r.Members), func(m seed.Member) bool { return !m.Started() })
	if r.mayLackStarts(started) {
		return DistinctVoters(r.Members)
	}
	return DistinctVoters(started)
}

// mayLackStarts reports whether a member without a name may have started nevertheless. Some releases
// never update a member in the database. A snapshot has no patch version, but a database of
// these releases has no client URLs for the original members, and no names for all later ones.
func (r Recorded) mayLackStarts(started []seed.Member) bool {
	if !etcdversion.Parse(r.Version).HasStaleMembersBug() {
		return false
	}
	unpublished := slices.ContainsFunc(started, func(m seed.Member) bool { return len(m.ClientURLs) == 0 })
	return unpublished || len(r.Members)-len(started) > 1
}

// explains reports whether each entry of a list may be a present or a removed member. If not, the list
// is newer than the snapshot, or describes another cluster.
func (r Recorded) explains(list []seed.Member) bool {
	return len(Omitted(list, r.Members)) <= r.Removed
}
