package memberlist

import (
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/seed"
)

// AddedMember is a member that its cluster lists as never started. Its etcd joins by itself.
type AddedMember struct {
	ClusterID string
	Self      seed.Member
	Members   []seed.Member
	// InitialCluster is the list for etcd, which insists on exactly the cluster's members.
	InitialCluster string
	// Bootstraps is set if stock members have computed their cluster from the configured list. That
	// cluster cannot be joined before it has a leader.
	Bootstraps bool
}

// AddedByHand returns what etcd needs to start on an empty disk under the ID that its cluster already lists,
// as after etcdctl member add. [decision.RuleAddedByHand] has confirmed that no etcd has run under that ID.
func (l List) AddedByHand() AddedMember {
	answer, _ := decision.NeverStarted(l.View)
	added := AddedMember{ClusterID: answer.ClusterID, Members: seedMembers(answer.Members)}
	var entries []seed.Member
	for _, m := range added.Members {
		name := m.ID.String() // etcd compares only the URLs, and names may repeat.
		if hosturl.Share(m.PeerURLs, l.Plan.Self.PeerURLs) {
			name = l.Plan.Self.Name
			added.Self = m
		}
		entries = append(entries, seed.Member{Name: name, PeerURLs: m.PeerURLs})
	}
	added.InitialCluster = etcdconf.FormatInitialCluster(entries)
	// A late founding member takes part in the bootstrap, because the first election may need its vote.
	if l.computesSameIDs(added) && !l.expectsCluster() {
		added.InitialCluster = l.Etcd.InitialCluster
		added.Bootstraps = true
	}
	return added
}

// computesSameIDs reports whether etcd would compute this cluster ID and this member ID from its
// configured list. A member that was removed and added again has another ID.
func (l List) computesSameIDs(added AddedMember) bool {
	// The plan's IDs are those of initial-cluster only if this run has not extended the list.
	configured := len(l.Plan.Members) == len(l.otherEntries())+1
	return configured && added.ClusterID == l.Plan.ClusterID.String() && added.Self.ID == l.Plan.MemberID
}
