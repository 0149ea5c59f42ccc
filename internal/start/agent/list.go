package agent

import (
	"context"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/seed"
)

// followCluster extends etcd's own member list by the members of a running cluster, because that list is
// rarely updated after the bootstrap. An etcd counts if it lists the URL at which it was asked, or if it
// has connected here and lists this node.
func (a *agent) followCluster(ctx context.Context) error {
	if !a.Discovery.FromInitialCluster() || !a.disk.Empty() || a.plan == nil || a.recovers() {
		return nil
	}
	if a.barrier != nil && a.expectsCluster(a.state) && a.caller.Kind != barrier.Etcd {
		a.caller = dialBack(ctx, a.barrier, a.plan)
	}
	running := slices.Clone(a.caller.Members)
	for _, p := range a.view.Peers {
		if _, listsItself := (barrier.EtcdAnswer{ProbeResult: p.Last}).MemberAt(p.Member.PeerURLs); listsItself && p.Status.Etcd() {
			running = append(running, p.Last.Members...)
		}
	}
	if _, added := decision.NeverStarted(&a.view); !added {
		a.addedSince = 0
	} else if a.addedSince == 0 {
		a.addedSince = a.clock()
	}
	list := a.Discovery.List.With(seedMembers(running))
	if len(list) == len(a.Discovery.List) || len(list) > barrier.MaxMembers {
		return nil
	}
	a.Log.Info("the running cluster has members that initial-cluster lacks", zap.Int("members", len(list)-len(a.Discovery.List)))
	if a.watcher != nil {
		a.watcher.Stop()
	}
	a.Discovery.List, a.watcher, a.plan, a.caller = list, nil, nil, barrier.EtcdAnswer{}
	return a.reset()
}

// followData corrects etcd's own member list, and the state of a directory, by what each knows of the
// other.
func (c *Config) followData(s *seed.State) {
	if s.Self == nil && !slices.Contains(s.Removed, s.MemberID) { // it has joined by itself, and has not caught up
		self := c.Etcd.EffectiveSelf()
		self.ID, s.Self = s.MemberID, &self
	}
	listed := func(m seed.Member) bool { return s.Self != nil && hosturl.Share(m.PeerURLs, s.Self.PeerURLs) }
	s.PackageDefault = s.PackageDefault && !slices.ContainsFunc(c.Discovery.List, listed)
	if c.joins() { // a removed member must know whom to ask
		others := slices.DeleteFunc(slices.Clone(s.Members), func(m seed.Member) bool { return m.ID == s.MemberID })
		c.Discovery.List = c.Discovery.List.With(others)
	}
}

// expectsCluster reports whether an empty disk must not start a new cluster. A list of one has no
// barrier to stop a node whose join was interrupted, so the traces of that join do.
func (c *Config) expectsCluster(s *seed.State) bool {
	return c.Etcd.InitialClusterState == "existing" || c.joinInterrupted(s)
}

// joinInterrupted reports whether the disk of a node with a list of one has traces of a join.
func (c *Config) joinInterrupted(s *seed.State) bool {
	return len(c.Discovery.List) == 1 && s != nil && (s.Removal != nil || len(s.Withdrawn) > 0)
}

func seedMembers(listed []barrier.Member) (members []seed.Member) {
	for _, m := range listed {
		if id, err := types.IDFromString(m.ID); err == nil && len(m.PeerURLs) > 0 {
			members = append(members, seed.Member{ID: id, Name: m.Name, PeerURLs: m.PeerURLs, IsLearner: m.Learner})
		}
	}
	return members
}

// addedResult describes a member that joins by itself. etcd insists on a list with exactly the cluster's
// members, so it gets the cluster's own.
func addedResult(r *Result, view *barrier.View, self *seed.Member) (initialCluster string) {
	answer, _ := decision.NeverStarted(view)
	r.ClusterID, r.Name, r.Members = answer.ClusterID, self.Name, seedMembers(answer.Members)
	var entries []string
	for _, m := range r.Members {
		name := m.ID.String() // etcd compares only the URLs, and names may repeat
		if hosturl.Share(m.PeerURLs, self.PeerURLs) {
			name, r.MemberID = self.Name, m.ID.String()
		}
		for _, u := range m.PeerURLs {
			entries = append(entries, name+"="+u)
		}
	}
	r.Message = self.Name + " was added to cluster " + r.ClusterID + " and has never started: etcd joins by itself as " + r.MemberID
	return strings.Join(entries, ",")
}
