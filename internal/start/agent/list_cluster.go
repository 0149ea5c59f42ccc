package agent

import (
	"cmp"
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/restore"
	"github.com/etcdinit/etcdinit/seed"
)

// ownCluster is what a node without a discovery source has found out about its running cluster.
type ownCluster struct {
	decision.Ownership
	idOnDisk       string // the cluster of the data that this run has found in the directory
	awaitedCallers bool   // the members of a running cluster have had time to connect
	// unstartedSince is since when the cluster lists this node as never started. It is a time since boot, or 0.
	unstartedSince time.Duration

	callers       []barrier.Caller     // every etcd that has connected during this run
	callerAnswers []barrier.EtcdAnswer // the last answers of those outside the plan

	setAside    *seed.State // the data of a removed member in the directory, or nil
	setAsideFor *seed.State // the state of the directory in which setAside was looked up
}

// noteUnstarted records whether the cluster lists this node as a member that has never started.
func (o *ownCluster) noteUnstarted(view *barrier.View, clock func() time.Duration) {
	if _, added := decision.NeverStarted(view); !added {
		o.forgetUnstarted()
	} else if o.unstartedSince == 0 {
		o.unstartedSince = clock()
	}
}

// forgetCluster drops the choice of a cluster until the next round.
func (o *ownCluster) forgetCluster() { o.Ownership = decision.Ownership{} }

// forgetUnstarted restarts the time for which this node has been listed as never started.
func (o *ownCluster) forgetUnstarted() { o.unstartedSince = 0 }

// unstartedForASecond reports whether this node had been listed so for a second at the given time since boot.
func (o *ownCluster) unstartedForASecond(at time.Duration) bool {
	return o.unstartedSince > 0 && at-o.unstartedSince >= time.Second
}

// choosesCluster reports whether this node must find out by itself which running cluster is its own.
// A discovery source determines that, and so does data on the disk.
func (a *agent) choosesCluster() bool {
	return a.Discovery.FromInitialCluster() && a.disk.Empty() && a.plan != nil && !a.isRecovery()
}

// chooseOwnCluster runs after each round. It finds this node's cluster, hides the etcds of all others from
// the view, and extends the list by the cluster's members.
func (a *agent) chooseOwnCluster(ctx context.Context) error {
	if a.Discovery.FromInitialCluster() && a.disk == decision.DiskJoining {
		id := a.state.ClusterID.String()
		if slices.ContainsFunc(a.view.Peers, func(p barrier.PeerView) bool { return p.Status.Etcd() && p.Last.ClusterID == id }) {
			a.view.HideOtherClusters(id)
		}
	}
	if !a.choosesCluster() {
		return nil
	}
	own := &a.ownCluster
	own.Ownership = decision.OwnCluster(a.clusterEvidence())
	if own.Basis.NeedsListening() && !own.awaitedCallers && !a.dry {
		own.awaitedCallers = awaitCallers(ctx, listenAloneTime-a.port.age())
		a.markRoundStale() // the next round also asks those who have connected meanwhile
		return nil
	}
	if a.snapshotBeforeCluster() {
		// The snapshot may show that these addresses are not among the members of the restore.
		own.forgetCluster()
		a.view.HideOtherClusters("")
	}
	if !own.Basis.Found() {
		own.forgetUnstarted()
		return nil
	}
	if a.join.followCluster(own.ClusterID) {
		own.forgetUnstarted()
	}
	a.view.HideOtherClusters(own.ClusterID)
	own.noteUnstarted(&a.view, a.clock)
	if a.revisionLookupDue() { // its result may put the restore first, whose list must not have this cluster's members
		return nil
	}
	return a.extendList()
}

// clusterEvidence collects what decision.OwnCluster needs.
func (a *agent) clusterEvidence() *decision.Evidence {
	e := &decision.Evidence{
		Self:          barrier.Member{Name: cmp.Or(a.Etcd.Name, a.plan.Self.Name), PeerURLs: a.plan.Self.PeerURLs},
		NoPeerURL:     a.lacksPeerURL(a.plan.Self.PeerURLs),
		ClusterOnDisk: a.ownCluster.idOnDisk, Callers: outsidePlan(a.ownCluster.callers, a.plan), Answers: a.ownCluster.callerAnswers,
	}
	if len(a.plan.Members) > 1 { // a list of one has no barrier, so there a caller counts until the run ends
		e.Callers = slices.DeleteFunc(e.Callers, func(c barrier.Caller) bool { return a.clock()-c.At > callerExpiry })
	}
	if r := a.state.Removal; r != nil && hosturl.Share(r.PeerURLs, a.plan.Self.PeerURLs) {
		e.ClusterOnDisk = r.ClusterID.String()
	}
	if old := a.lastSetAside(); old != nil {
		e.RemovedFrom = old.ClusterID.String()
	}
	// The plan may have members of a snapshot in place of the configured ones. Their addresses are as
	// old as that snapshot, so they count no more than those that a running cluster has added.
	e.Learned = slices.Concat(a.view.Peers, a.restoreList.omitted.listingMe)
	for _, entry := range a.otherEntries() {
		i := slices.IndexFunc(e.Learned, func(p barrier.PeerView) bool { return hosturl.Share(p.Member.PeerURLs, entry.PeerURLs) })
		if i < 0 {
			e.Listed = append(e.Listed, barrier.PeerView{Member: barrier.Member{Name: entry.Name, PeerURLs: entry.PeerURLs}})
			continue
		}
		e.Listed = append(e.Listed, e.Learned[i])
		e.Learned = slices.Delete(e.Learned, i, i+1)
	}
	return e
}

// otherEntries are the members of the configured initial-cluster, without this node.
func (a *agent) otherEntries() []seed.Member {
	configured, _ := a.Etcd.EffectiveMembers() // the plan was made from them, so they can be parsed
	return slices.DeleteFunc(configured, func(m seed.Member) bool { return hosturl.Share(m.PeerURLs, a.plan.Self.PeerURLs) })
}

// lacksPeerURL reports whether this node's peer URL is one of etcd's defaults, by which no other
// member need know it.
func (c *Config) lacksPeerURL(own []string) bool {
	unset := len(c.Etcd.AdvertisePeerURLs) == 0 && c.Etcd.InitialCluster == ""
	return unset || hosturl.FirstHost(own) == "localhost"
}

// lastSetAside returns the data of a removed member that was moved aside in the empty directory, or nil.
func (a *agent) lastSetAside() *seed.State {
	if a.state == nil || !a.disk.Empty() {
		return nil
	}
	if a.ownCluster.setAsideFor != a.state {
		a.ownCluster.setAside = seed.LastSetAside(a.state)
		a.ownCluster.setAsideFor = a.state
	}
	return a.ownCluster.setAside
}

// extendList adds the members of this node's cluster to etcd's own list, which is rarely updated after
// the bootstrap. The plan is then made again.
func (a *agent) extendList() error {
	list := a.list // a copy, because too long a list is discarded
	for i := range a.ownCluster.Answers {
		members := seedMembers(a.ownCluster.Answers[i].Members)
		list.extend(members)
		a.restoreList.fromSetAsideData = restore.Omitted(a.restoreList.fromSetAsideData, members)
	}
	added := len(list.entries) - len(a.list.entries)
	if added == 0 || len(list.entries) > barrier.MaxMembers {
		return nil
	}
	a.Log.Info("the running cluster has members that initial-cluster lacks", zap.Int("members", added))
	a.list = list
	return a.listChanged()
}
