package diagnosis

import (
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/seed"
)

// membersToJoin are the members that initial-cluster needs for a join: the longest list of the given
// peers, or else those in the data. It is nil with a discovery source, or if neither has any.
func (f *Facts) membersToJoin(peers []barrier.PeerView) (members []barrier.Member) {
	if !f.FromInitialCluster {
		return nil
	}
	for i := range peers {
		if listed := peers[i].LastProbe.Members; len(listed) > len(members) {
			members = listed
		}
	}
	if len(members) == 0 && f.State != nil {
		return storedMembers(f.State)
	}
	return members
}

func storedMembers(s *seed.State) (members []barrier.Member) {
	for _, m := range s.Members {
		members = append(members, barrier.Member{ID: m.ID.String(), Name: m.Name, PeerURLs: m.PeerURLs})
	}
	return members
}

// listedSelf is this node's entry in initial-cluster. The data of a removed member gives no plan.
func (f *Facts) listedSelf() seed.Member {
	if f.Plan != nil {
		return f.Plan.Self
	}
	return f.Etcd.EffectiveSelf()
}

// completeList is the value of initial-cluster with this node and the given members. etcd needs a
// different name for each, so the ID stands in for a name that is missing or repeated.
func (f *Facts) completeList(members []barrier.Member) string {
	self := f.listedSelf()
	list := []seed.Member{self}
	for _, m := range members {
		if hosturl.Share(m.PeerURLs, self.PeerURLs) {
			continue
		}
		taken := slices.ContainsFunc(list, func(listed seed.Member) bool { return listed.Name == m.Name })
		if taken || m.Name == "" || strings.ContainsAny(m.Name, "=, ") {
			m.Name = m.ID
		}
		list = append(list, seed.Member{Name: m.Name, PeerURLs: m.PeerURLs})
	}
	return etcdconf.FormatInitialCluster(list)
}

// compareList counts the other entries of initial-cluster, the other members of a cluster, and those
// that are both. All are 0 if the members are not known.
func (f *Facts) compareList(running []barrier.Member) (entries, members, both int) {
	self := f.listedSelf()
	if len(running) == 0 {
		return 0, 0, 0
	}
	configured, _ := f.Etcd.EffectiveMembers() // a list that cannot be parsed has no entries
	others := slices.DeleteFunc(configured, func(m seed.Member) bool { return hosturl.Share(m.PeerURLs, self.PeerURLs) })
	for _, m := range running {
		if hosturl.Share(m.PeerURLs, self.PeerURLs) {
			continue
		}
		members++
		if slices.ContainsFunc(others, func(entry seed.Member) bool { return hosturl.Share(entry.PeerURLs, m.PeerURLs) }) {
			both++
		}
	}
	return len(others), members, both
}

// initialClusterDiffers reports whether initial-cluster has other members than a cluster.
func (f *Facts) initialClusterDiffers(running []barrier.Member) bool {
	entries, members, both := f.compareList(running)
	return both < max(entries, members)
}

// initialClusterIsStale reports whether initial-cluster may not lead to a cluster once that no longer
// lists this node.
func (f *Facts) initialClusterIsStale(running []barrier.Member) bool {
	entries, _, both := f.compareList(running)
	return f.initialClusterDiffers(running) && 2*both <= entries && f.Ownership.Basis != decision.ByMajority
}
