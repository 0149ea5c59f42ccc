package agent

import (
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/restore"
	"github.com/etcdinit/etcdinit/seed"
)

// memberList is etcd's initial-cluster as this run has corrected it. Data on the disk and a running
// cluster extend it, and a snapshot replaces it. With a discovery source it has no entries.
type memberList struct {
	entries  peerset.List // never modified in place, because the watcher's finder shares it
	selfName string       // the name of this node's entry; "" if etcd's configuration identifies the entry
}

// extend adds the members whose peer URLs the list lacks.
func (l *memberList) extend(members []seed.Member) { l.entries = l.entries.With(members) }

// replace sets the members of a restore, and reports whether the plan must be made again. That is always
// so for a single member, which must close its barrier because it writes its seed without one.
func (l *memberList) replace(m restore.Members) (changed bool) {
	if len(m.List) > 1 && slices.EqualFunc(m.List, l.entries, sameEntry) {
		return false
	}
	*l = memberList{entries: m.List, selfName: m.Self}
	return true
}

func sameEntry(a, b seed.Member) bool {
	return a.Name == b.Name && slices.Equal(a.PeerURLs, b.PeerURLs)
}

// listChanged stops the lookups in the old list, and forgets the plan that was made from it.
func (a *agent) listChanged() error {
	if a.watcher != nil {
		a.watcher.Stop()
		a.watcher = nil
	}
	a.forgetPlan()
	return a.reset()
}

// reconcileWithData completes a directory's state from etcd's configuration. It fills in this member if
// the data lacks it, and does not treat a listed member as a package's default cluster.
// If this node may join, it adds the stored members to the list. It also remembers the data's cluster.
func (a *agent) reconcileWithData(s *seed.State) {
	if s.Self == nil && !slices.Contains(s.Removed, s.MemberID) { // it has joined by itself, and has not caught up
		self := a.Etcd.EffectiveSelf()
		self.ID = s.MemberID
		s.Self = &self
	}
	listed := func(m seed.Member) bool { return s.Self != nil && hosturl.Share(m.PeerURLs, s.Self.PeerURLs) }
	s.PackageDefault = s.PackageDefault && !slices.ContainsFunc(a.list.entries, listed)
	if a.mayJoin() { // a removed member must know whom to ask
		a.list.extend(membersExcept(s.Members, s.MemberID))
	}
	// The cluster of a pending seed has never run, unless the seed was made to join it.
	if !s.Pending || (s.Record != nil && s.Record.Kind == seed.RecordJoin) {
		a.ownCluster.idOnDisk = s.ClusterID.String()
	}
}

// addMembersOfInterruptedJoin extends the list by the members that such a join has left on the empty
// disk. No etcd connects to a removed member, so a stale list could not find the cluster again.
// Data that was moved aside may be years old, and therefore does not overrule a list with other members.
func (a *agent) addMembersOfInterruptedJoin() {
	if !a.Discovery.FromInitialCluster() || !a.disk.Empty() || a.plan != nil || a.isRecovery() {
		return
	}
	list := a.list.entries
	if note := a.state.Removal; note != nil {
		if slices.ContainsFunc(list, func(m seed.Member) bool { return hosturl.Share(m.PeerURLs, note.PeerURLs) }) {
			a.list.extend(note.Others)
		}
	} else if len(list) == 1 && a.mayJoin() && a.restoreList.settings == nil {
		if old := a.lastSetAside(); old != nil {
			a.list.extend(membersExcept(old.Members, old.MemberID))
			a.restoreList.fromSetAsideData = a.list.entries[1:]
		}
	}
}

// membersExcept returns the members that have a peer URL, except for the one with the given ID.
func membersExcept(members []seed.Member, id types.ID) []seed.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m seed.Member) bool { return m.ID == id || len(m.PeerURLs) == 0 })
}

// expectsCluster reports whether an empty disk must not start a new cluster.
func (c *Config) expectsCluster(s *seed.State) bool {
	return c.Etcd.InitialClusterState == "existing" || c.joinInterrupted(s)
}

// joinInterrupted reports whether the disk of a node without a discovery source has traces of an unfinished
// join. In a list of several, the barrier stops a node beside its running cluster. It does not stop removed
// members that list only each other, so beside their data the traces count in any list.
func (c *Config) joinInterrupted(s *seed.State) bool {
	if !c.Discovery.FromInitialCluster() || c.isRecovery() || joinTrace(s) == "" {
		return false
	}
	configured, _ := c.Etcd.EffectiveMembers() // a list that cannot be parsed leads to no plan
	return len(configured) == 1 || len(seed.SetAsideDirs(s)) > 0
}

// joinTrace is the path of what an unfinished join has left in a directory, or "".
func joinTrace(s *seed.State) string {
	if s == nil {
		return ""
	}
	if s.Removal != nil {
		return filepath.Join(s.DataDir, ".etcdinit-removal.json")
	}
	return strings.Join(seed.UnfinishedJoinDirs(s), ", ")
}

// noteJoinCompleted ends the traces of earlier joins, because this node starts as a member. A failure
// never stops that member.
func (a *agent) noteJoinCompleted() {
	if err := seed.NoteJoinCompleted(a.state); err != nil {
		a.warnOf(exit.Message{
			Msg: "an earlier join cannot be marked as completed", Details: []string{err.Error()},
			Note:  "If this member's data is moved aside, that join counts as unfinished and blocks a restore.",
			Hints: []string{"move " + joinTrace(a.state) + " out of the data directory"},
		})
	}
}

func seedMembers(listed []barrier.Member) (members []seed.Member) {
	for _, m := range listed {
		if id, err := types.IDFromString(m.ID); err == nil && len(m.PeerURLs) > 0 {
			members = append(members, seed.Member{ID: id, Name: m.Name, PeerURLs: m.PeerURLs, IsLearner: m.Learner})
		}
	}
	return members
}

// addedByHandResult describes a member that joins by itself. etcd insists on a list with exactly the cluster's
// members, so it gets the cluster's own.
func addedByHandResult(r *Result, view *barrier.View, self *seed.Member) (initialCluster string) {
	answer, _ := decision.NeverStarted(view)
	r.ClusterID = answer.ClusterID
	r.Name = self.Name
	r.Members = seedMembers(answer.Members)
	var list []seed.Member
	for _, m := range r.Members {
		name := m.ID.String() // etcd compares only the URLs, and names may repeat
		if hosturl.Share(m.PeerURLs, self.PeerURLs) {
			name = self.Name
			r.MemberID = m.ID.String()
			r.Learner = m.IsLearner
		}
		list = append(list, seed.Member{Name: name, PeerURLs: m.PeerURLs})
	}
	r.Message = self.Name + " was added to cluster " + r.ClusterID + " and has never started: etcd joins by itself as " + r.MemberID
	return etcdconf.FormatInitialCluster(list)
}

// computesSameIDs reports whether etcd would compute the cluster ID and the member ID of r from its
// configured list. A member that was removed and added again has another ID.
func (a *agent) computesSameIDs(r *Result) bool {
	configured := len(a.plan.Members) == len(a.otherEntries())+1
	return configured && r.ClusterID == a.plan.ClusterID.String() && r.MemberID == a.plan.MemberID.String()
}
