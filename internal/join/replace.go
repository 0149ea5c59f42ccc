package join

import (
	"cmp"
	"context"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/etcdclient"
)

// receipt is how many bytes a voter had received from another member, and since when.
type receipt struct {
	bytes uint64
	since time.Duration // since boot
}

// checkReplacement checks whether the voter whose disk is lost here may be removed. That must hold
// at every poll during --replace-after. since is when it first held, or 0.
func (t *Tracker) checkReplacement(ctx context.Context, since time.Duration) {
	if t.Lost != t.Mine.ID {
		t.Lost, since = t.Mine.ID, 0
	}
	if t.Cause = t.othersUnhealthy(ctx); t.Cause.Exists() {
		return
	}
	if t.Cause = t.mayStillRun(ctx); t.Cause.Exists() {
		return
	}
	now := t.node.Clock()
	if since == 0 {
		t.firstTraffic = nil
	}
	if since == 0 || now-since >= t.node.ReplaceAfter { // at the first poll, and again before the removal
		if t.Cause = t.stillSends(ctx); t.Cause.Exists() {
			return
		}
	}
	t.LostSince = cmp.Or(since, now)
	t.Running.Healthy, t.Running.GraceElapsed = true, now-t.LostSince >= t.node.ReplaceAfter
	t.Cause = Cause{Kind: GracePeriod, Since: time.Now().Add(t.LostSince - now)}
}

// othersUnhealthy checks that every other member is a voter that follows the leader closely.
func (t *Tracker) othersUnhealthy(ctx context.Context) Cause {
	var all []etcdclient.Status
	var leader etcdclient.Status
	for _, m := range t.List.Members {
		if m.ID == t.Mine.ID {
			continue
		}
		if m.IsLearner {
			return Cause{Kind: HasLearner, Member: m}
		}
		s, err := t.statusOf(ctx, m)
		switch {
		case err != nil:
			return Cause{Kind: VoterUnreachable, Member: m, Err: err}
		case len(s.Errors) > 0:
			return Cause{Kind: VoterAlarm, Member: m, Status: s}
		case s.Leader == s.MemberID:
			leader = s
		}
		all = append(all, s)
	}
	if leader.MemberID == 0 {
		return Cause{Kind: NoLeader}
	}
	for _, s := range all {
		switch {
		case s.Leader != leader.MemberID || s.Term != leader.Term:
			return Cause{Kind: NotFollowing, Status: s, Leader: leader}
		case s.Applied+etcdclient.MaxLag < leader.Committed && t.lags(ctx, s.MemberID, leader.Committed):
			return Cause{Kind: Lagging, Status: s, Leader: leader}
		}
	}
	return Cause{}
}

// lags asks a voter again that seemed to lag. It may only have answered before the leader did.
func (t *Tracker) lags(ctx context.Context, id types.ID, committed uint64) bool {
	m, _ := t.List.ByID(id)
	s, err := t.conn.Cluster.StatusOf(ctx, m)
	return err != nil || s.Applied+etcdclient.MaxLag < committed
}

// mayStillRun checks whether the member with this node's URLs may run on another host. If it does
// not, every other voter that connects to it reaches this process.
func (t *Tracker) mayStillRun(ctx context.Context) Cause {
	if _, err := t.statusOf(ctx, t.Mine); err == nil {
		return Cause{Kind: StillAnswers}
	}
	callers := t.node.Callers(t.Mine.ID.String(), t.List.ClusterID.String())
	for _, v := range t.List.Voters() {
		if v.ID != t.Mine.ID && !calledBy(callers, v.ID.String(), t.node.Clock()) {
			return Cause{Kind: NotCalling, Member: v}
		}
	}
	return Cause{}
}

// stillSends looks for a voter that still receives data from the lost member, which then runs on
// another host. The voters connect to that member's name, which points here now. But they count
// the bytes that they receive, and that count must not have grown since the first poll.
func (t *Tracker) stillSends(ctx context.Context) Cause {
	reported, quiet := t.contacts(ctx, t.Mine.ID), make(map[types.ID]bool)
	for voter, contact := range reported {
		quiet[voter] = t.isQuiet([2]types.ID{voter, t.Mine.ID}, contact.Received)
	}
	for _, m := range t.List.Voters() {
		now, known := reported[m.ID]
		first, again := t.firstTraffic[m.ID]
		switch {
		case m.ID == t.Mine.ID:
		case !known:
			return Cause{Kind: NoMetrics, Member: m}
		case now.Connected && !quiet[m.ID], again && now.Received != 0 && now.Received != first.Received: // a restart resets the count
			return Cause{Kind: StillSends, Member: m}
		}
	}
	if t.firstTraffic == nil {
		t.firstTraffic = reported
	}
	return Cause{}
}

// isQuiet reports whether a voter has received nothing from a member for ContactTime. Then they are
// not connected, whatever the voter reports: an etcd may count a connection from before it was a
// member, and never notice its end. This proves nothing alone, because followers send each other
// almost nothing. But here the leader has answered too, and all voters connect to this process.
func (t *Tracker) isQuiet(pair [2]types.ID, received uint64) bool {
	now := t.node.Clock()
	if last, known := t.received[pair]; known && last.bytes == received {
		return now-last.since >= ContactTime
	}
	if t.received == nil {
		t.received = make(map[[2]types.ID]receipt)
	}
	t.received[pair] = receipt{received, now}
	return false
}
