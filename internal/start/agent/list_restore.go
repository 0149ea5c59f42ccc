package agent

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/diagnosis"
	"github.com/etcdinit/etcdinit/internal/start/restore"
	"github.com/etcdinit/etcdinit/seed"
)

// restoreMembers is the state of a restore without a discovery source, in which the snapshot takes part
// in choosing the members.
type restoreMembers struct {
	// configured are the settings at the start of the run. They are nil with a discovery source, and
	// without a restore.
	configured *restore.Settings
	location   *restore.Location
	// settings are those of the first choice. They are nil until then.
	settings   *restore.Settings
	chosen     restore.Members
	inSnapshot []seed.Member // the members of the snapshot that was read last
	unstarted  []seed.Member // those of them that had never started
	omitted    omittedEntries
	// fromSetAsideData are the entries that only data which was moved aside has added to the list. They help to
	// find a running cluster, but may be years old and are no members of a restore.
	fromSetAsideData []seed.Member

	attemptErr error         // why the last attempt has failed although the node must keep waiting, or nil
	retryAt    time.Time     // when the next attempt may follow that failure
	backoff    time.Duration // the shortest pause after it, which doubles with each failure
}

// restoreMembers returns the state at the start of a run.
func (c *Config) restoreMembers() restoreMembers {
	if !c.Discovery.FromInitialCluster() || c.Restore == nil || c.isRecovery() {
		return restoreMembers{}
	}
	s := c.listSettings()
	s.NamedFile = true // until needsSnapshotFirst has found a location
	return restoreMembers{configured: &s, location: c.Restore.Location}
}

// needsSnapshotFirst reports whether an empty node must read the snapshot to know its members. It may look at
// a local path, which can take a second, so a member with data does not call it.
func (m *restoreMembers) needsSnapshotFirst() bool {
	s := m.configured
	if s == nil {
		return false
	}
	if !s.ReadsFirst() && s.Size != len(s.List) {
		s.NamedFile = !m.location.Listed()
	}
	return s.ReadsFirst()
}

// SizeAwaitsSnapshot reports whether --size exceeds etcd's list, and can be checked only when a
// snapshot has named the members.
func (c *Config) SizeAwaitsSnapshot() bool {
	m := c.restoreMembers()
	return c.Discovery.Size > len(c.Discovery.List) && m.needsSnapshotFirst()
}

// listSettings returns the settings that the configuration alone determines.
func (c *Config) listSettings() restore.Settings {
	s := restore.Settings{List: c.Discovery.List, Existing: c.Etcd.InitialClusterState == "existing"}
	if c.Discovery.SizeGiven {
		s.Size = c.Discovery.Size
	}
	return s
}

// membersAwaitSnapshot reports whether the members of a new cluster still depend on an unread snapshot. After an
// interrupted join they do not: the node may have been removed from a cluster that still runs.
func (a *agent) membersAwaitSnapshot() bool {
	return a.disk.Empty() && a.restoreList.needsSnapshotFirst() && a.restore.Unread(&a.view) && !a.joinInterrupted(a.state)
}

// snapshotBeforeCluster reports whether the snapshot is read although etcds answer, none of which lists
// this node. They may have taken over addresses of a stale list.
//
// A node that may join the cluster at most of its list does so without the snapshot, unless other
// entries are empty too, as they are after the loss of all disks. Even then one failed read is enough,
// so that a failing location does not block a join.
func (a *agent) snapshotBeforeCluster() bool {
	if !a.membersAwaitSnapshot() {
		return false
	}
	if a.ownCluster.Basis == decision.Unrelated {
		// The list of a new cluster ends with a refusal here, which a failing location must not delay.
		refuses := a.restoreList.attemptErr != nil && !a.mayJoin() && a.restoreList.configured.DescribesNewCluster()
		return a.ownCluster.ClusterID == "" && !refuses
	}
	untried := a.restoreList.settings == nil && a.restoreList.attemptErr == nil && !a.dry
	othersEmpty := slices.ContainsFunc(a.view.Peers, func(p barrier.PeerView) bool { return p.Last.Kind == barrier.Agent })
	// With the list of a new cluster, a join waits only for a location that is known to have a snapshot.
	worthReading := !a.restoreList.configured.DescribesNewCluster() || a.restore.Seen().Revision > 0
	return a.ownCluster.Basis == decision.ByMajority && untried && (!a.mayJoin() || (othersEmpty && worthReading))
}

// mustNotBootstrap reports whether an empty disk may only become part of a running cluster. A snapshot
// whose members are known lifts the state "existing". A list of one would start without asking anyone,
// so it must not once an etcd has connected.
func (a *agent) mustNotBootstrap() bool {
	if len(a.list.entries) == 1 && a.ownCluster.Basis != decision.NoCluster {
		return true
	}
	if a.restoreList.settings != nil {
		return a.restoreList.chosen.Origin == restore.Nobody || a.joinInterrupted(a.state)
	}
	return a.expectsCluster(a.state)
}

// chooseMembers applies restore.Settings.Members to a snapshot that was just read. snapshot is the zero
// value if the location is empty and the cluster may start without one.
func (a *agent) chooseMembers(snapshot restore.Recorded) error {
	m := &a.restoreList
	if !m.needsSnapshotFirst() {
		return nil
	}
	if m.settings == nil {
		s := a.listSettings()
		s.List = restore.Omitted(a.list.entries, m.fromSetAsideData)
		s.Self = seed.Member{Name: a.discovered.Peer().Name, PeerURLs: a.discovered.Peer().PeerURLs}
		s.NamedFile = a.restore.NamedFile()
		m.settings = &s
	}
	chosen := m.settings.Members(snapshot)
	// A peer may have chosen an older snapshot, or a running cluster may have extended the list. A
	// node that has learned of other members in either way never starts alone. If only its old data
	// names them, it needs --size 1.
	known := a.list.entries
	if m.settings.Size == 1 {
		known = restore.Omitted(known, m.fromSetAsideData)
	}
	if len(chosen.List) <= 1 && len(known) > 1 {
		return nil
	}
	if chosen.Origin != restore.Nobody && !m.settings.Fit(chosen) {
		return diagnosis.RestoreSizeDiffers(m.settings.Size, chosen.List, snapshot.Started())
	}
	m.chosen = chosen
	m.inSnapshot = restore.Distinct(snapshot.Members)
	m.unstarted = restore.Omitted(m.inSnapshot, snapshot.Started())
	switch {
	case chosen.Origin == restore.Nobody:
		return nil
	case chosen.Origin == restore.OnlyThisNode && len(m.inSnapshot) > 1:
		a.warnOf(diagnosis.RestoresAlone(m.settings.Self, m.inSnapshot))
	case chosen.Origin == restore.SnapshotMembers:
		a.Log.Info("the members of the restored cluster are those of the snapshot",
			zap.String("members", etcdconf.FormatInitialCluster(chosen.List)))
	}
	if left := restore.Omitted(m.unstarted, chosen.List); len(left) > 0 {
		a.Log.Info("the restored cluster omits members that had never started",
			zap.String("members", etcdconf.FormatInitialCluster(left)))
	}
	m.omitted = omittedEntries{entries: restore.Omitted(m.settings.List, chosen.List)}
	if len(m.omitted.entries) > 0 {
		a.warnOf(diagnosis.RestoreIgnoresEntries(m.omitted.entries))
	}
	if !a.list.replace(chosen) {
		return nil
	}
	a.port.resetAge() // the next barrier must listen for a running cluster again
	return a.listChanged()
}

// listenBeforeSnapshot gives a running cluster time to connect before the snapshot is touched. It returns
// false if the loop must observe again.
func (a *agent) listenBeforeSnapshot(ctx context.Context) bool {
	listen := listenTime
	if len(a.plan.Members) == 1 {
		listen = listenAloneTime
	}
	left := listen - time.Since(a.port.firstOpenedAt)
	if deadline, limited := ctx.Deadline(); limited { // the restore itself needs time, too
		left = min(left, deadline.Sub(a.port.firstOpenedAt)/4-time.Since(a.port.firstOpenedAt))
	}
	if left > 0 {
		a.awaitChange(ctx, left)
		return false
	}
	return !a.unlistedEtcdConnected(ctx)
}

// errClusterAppeared ends an attempt to read the snapshot.
var errClusterAppeared = errors.New("a running etcd has appeared")

// clusterWatchInterval is how often a node looks for a running cluster while it reads a snapshot.
const clusterWatchInterval = time.Second

// untilClusterAppears returns a context that ends when another etcd connects to this node, or answers
// at a member's URL. A slow or unresponsive location thus cannot delay the replacement of one disk.
// The function stop ends the watch, and reports whether an etcd has appeared.
func (a *agent) untilClusterAppears(ctx context.Context) (watched context.Context, stop func() bool) {
	b := a.barrier
	if b == nil || !a.Discovery.FromInitialCluster() || a.isRecovery() {
		return ctx, func() bool { return false }
	}
	prober := barrier.Prober{TLS: a.peerTLS(a.EtcdVersion), Dial: a.dial, Log: a.Log}
	start := barrier.Start{Plan: barrierPlan(a.plan), State: barrier.Waiting}
	callers := len(b.AllCallers())
	running := countEtcds(&a.view)
	watched, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for sleep.For(watched, clusterWatchInterval) == nil {
			view, _ := prober.Round(watched, start) // the barrier has already loaded the same TLS settings
			if len(b.AllCallers()) > callers || countEtcds(&view) > running {
				cancel(errClusterAppeared)
			}
		}
	}()
	return watched, func() bool {
		cancel(nil)
		<-done
		return errors.Is(context.Cause(watched), errClusterAppeared) || len(b.AllCallers()) > callers
	}
}

func countEtcds(view *barrier.View) (n int) {
	for i := range view.Peers {
		if view.Peers[i].Status.Etcd() || view.Peers[i].HiddenEtcd {
			n++
		}
	}
	return n
}

const (
	// maxBackoff is the longest pause after an attempt that has failed at once.
	maxBackoff = 15 * time.Second
	// maxRetryPause is the longest pause after any attempt.
	maxRetryPause = time.Minute
)

// postpone records a failed attempt of a node whose cluster may still return. The pause grows with the
// time that the attempt took, so that a large damaged snapshot is not downloaded without a break.
func (m *restoreMembers) postpone(obstacle error, took time.Duration) {
	m.attemptErr = obstacle
	m.backoff = min(max(2*m.backoff, time.Second), maxBackoff)
	m.retryAt = time.Now().Add(min(max(4*took, m.backoff), maxRetryPause))
}

// forgetAttemptErr records an attempt that needs no such wait.
func (m *restoreMembers) forgetAttemptErr() { m.attemptErr = nil }

// facts describes the choice of members for a message.
func (m *restoreMembers) facts() diagnosis.RestoreMembers {
	return diagnosis.RestoreMembers{
		Chosen:       m.settings != nil,
		Unasked:      m.omitted.entries,
		FromSnapshot: m.chosen.Origin == restore.SnapshotMembers,
		Snapshot:     m.inSnapshot,
		Unstarted:    m.unstarted,
	}
}
