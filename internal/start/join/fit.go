package join

import (
	"context"

	"github.com/etcdinit/etcdinit/internal/base/etcdversion"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

// WillJoin reports whether this node is going to change the member list, now or after a wait. Only then are
// its credentials and free space checked, so that neither hides a more important reason for a refusal.
func (t *Tracker) WillJoin() bool {
	return t.node.Disk != decision.DiskJoining && t.Running.LeadsToChange(t.node.IfRunning)
}

// checkPermission returns an error if the cluster will deny this node's credentials a change of
// its members. It asks until the cluster has answered once.
func (t *Tracker) checkPermission(ctx context.Context) error {
	if t.mayChangeMembers || !t.WillJoin() {
		return nil
	}
	err := t.conn.Cluster.MayChange(ctx)
	t.mayChangeMembers = err == nil
	if etcdclient.ReasonOf(err) == etcdclient.Denied {
		return err
	}
	return nil // Any other error leaves the question open until the next poll.
}

// checkSize sets DBSize and checks the quota. The database must fit here before anything is changed.
// Otherwise the lost member would be gone, and a learner without data would block all others.
func (t *Tracker) checkSize(ctx context.Context) {
	for _, m := range t.remainingVoters() {
		if s, err := t.askStatus(ctx, m); err == nil {
			t.DBSize = s.DBSize
			t.checkQuota()
			return
		}
	}
}

// checkQuota finds a quota that is smaller than the cluster's database. The new member would raise
// an alarm that makes the whole cluster read-only. If no quota is set here, etcd may still get one
// from a setting that etcdinit cannot see. Unless ConfigComplete rules that out, it is only a warning.
//
// While a replacement waits for an alarm, the quota is not checked. The database may exceed the
// quota of every member, and it shrinks when the operator ends the alarm.
func (t *Tracker) checkQuota() {
	quota, set := t.node.Etcd.Quota() // Unless it is set, quota is etcd's default.
	exceeds := t.DBSize >= quota && t.Cause.Kind != VoterAlarm
	t.Running.OverLocalQuota = exceeds && (set || t.node.ConfigComplete)
	t.MayExceedQuota = exceeds && !t.Running.OverLocalQuota
}

// checkVersion compares the version of the etcd that will run here with the cluster's.
func (t *Tracker) checkVersion(ctx context.Context) {
	n := &t.node
	// A learner that was added by hand lets this node join even with --if-running=refuse.
	joins := n.IfRunning != decision.Refuse || t.Running.OwnEntry == decision.UnstartedLearner
	var cause Cause
	t.VersionUnknown = joins && n.EtcdVersion == ""
	switch {
	case t.VersionUnknown:
		cause = t.checkUnknownVersion(ctx)
	case n.EtcdVersion != "":
		cause = t.checkKnownVersion(ctx)
	}
	if cause.Exists() {
		t.Running.WrongVersion = true
		t.Cause = cause
	}
}

// RequiresVersion reports whether only an etcd of known version may join a member of this version.
// A joining etcd that is too new would crash such a member.
func RequiresVersion(member string) bool { return etcdversion.Parse(member).CrashesOnNewerJoiner() }

// checkUnknownVersion looks for a member for which RequiresVersion holds.
func (t *Tracker) checkUnknownVersion(ctx context.Context) Cause {
	for m, s := range t.voterStatuses(ctx) {
		if etcdversion.Parse(s.Version).NewerThanKnown() {
			t.UntestedVersion = s.Version // It only causes a warning.
		}
		if RequiresVersion(s.Version) {
			return Cause{Kind: NeedsVersion, Member: m, Version: s.Version}
		}
	}
	return Cause{}
}

// checkKnownVersion checks that the etcd here can join. It asks all voters, because they differ
// during an upgrade, and because a member of any minor may report the storage version 3.5 in its
// first seconds.
func (t *Tracker) checkKnownVersion(ctx context.Context) Cause {
	var member etcdclient.Member
	var oldest etcdclient.Status
	answered := 0
	for m, s := range t.voterStatuses(ctx) {
		answered++
		if etcdversion.Older(t.node.EtcdVersion, s.StorageVersion) {
			return Cause{Kind: EtcdTooOld, Member: m, Version: s.StorageVersion}
		}
		if oldest.Version == "" || etcdversion.Older(s.Version, oldest.Version) {
			member = m
			oldest = s
		}
	}
	here := etcdversion.Parse(t.node.EtcdVersion)
	there := etcdversion.Parse(oldest.Version)
	switch {
	case !here.Known() || !there.Known(): // There is nothing to compare.
	case here.Minor() < there.Minor() && t.Running.OwnEntry == decision.StartedVoter:
		// The lost member may be the last one that keeps the cluster at this minor. etcd upgrades
		// the cluster within seconds of its removal. A voter that is down may keep it there too.
		if answered >= len(t.remainingVoters()) {
			return Cause{Kind: LastOfMinor, Member: member, Version: oldest.Version}
		}
	case here.Minor() < there.Minor() && oldest.StorageVersion == "":
		// Before 3.6, etcd reports no storage version. The data has the minor of the oldest server.
		return Cause{Kind: EtcdTooOld, Member: member, Version: oldest.Version}
	case here.Minor() > there.Minor()+1: // etcd upgrades by one minor at a time.
		return Cause{Kind: EtcdTooNew, Member: member, Version: oldest.Version}
	case here.RefusesV2Keys() && there.HasV2API() && !t.node.Etcd.SkipsV2Check():
		return t.checkV2Keys(ctx)
	}
	return Cause{}
}

// checkV2Keys looks for a voter with keys of the v2 API. etcd 3.6 exits when the leader sends them.
// It finds such keys only on members that serve the v2 API. A failed request does not block the join.
func (t *Tracker) checkV2Keys(ctx context.Context) Cause {
	for m := range t.voterStatuses(ctx) {
		// The request has no credentials, so it may use a plain URL.
		for _, endpoint := range etcdclient.TLSFirst(hosturl.ClientEndpoints(m.ClientURLs, m.PeerURLs)) {
			if has, err := t.conn.Cluster.HasV2Keys(ctx, endpoint); has && err == nil {
				return Cause{Kind: V2Keys, Member: m}
			}
		}
	}
	return Cause{}
}
