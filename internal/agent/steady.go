package agent

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/phrase"
)

// checkSteady checks every other voter: may the member whose disk is lost be removed? The
// answer must be yes at each check; since is when it first was.
func (a *agent) checkSteady(ctx context.Context, since time.Duration) {
	c := &a.cluster
	if c.lost != c.mine.ID {
		c.lost, since = c.mine.ID, 0
	}
	c.why = a.whyUnwell(ctx)
	if c.why == "" {
		c.why = a.whyMayStillRun(ctx)
	}
	if c.says.Steady = c.why == ""; !c.says.Steady {
		return
	}
	now := a.clock()
	if since == 0 {
		c.heard = nil
	}
	if since == 0 || now-since >= a.ReplaceAfter { // at the first check, and again before the removal
		if c.why = a.whoHearsIt(ctx); c.why != "" {
			c.says.Steady = false
			return
		}
	}
	c.lostSince = cmp.Or(since, now)
	c.says.Ripe = now-c.lostSince >= a.ReplaceAfter
	c.why = fmt.Sprintf("all others have been healthy since %s; the member is replaced after --replace-after %s", time.Now().Add(c.lostSince-now).UTC().Format(time.TimeOnly), a.ReplaceAfter)
}

// whyMayStillRun says why the member with this node's URLs may still run on another host. If
// it does not, every other voter that calls it reaches this very process.
func (a *agent) whyMayStillRun(ctx context.Context) string {
	c := &a.cluster
	if _, err := a.statusOf(ctx, c.mine); err == nil {
		return "member " + phrase.Member(c.mine.Name, c.mine.ID) + " answers at " + strings.Join(c.mine.ClientURLs, ",") + ": it runs elsewhere"
	}
	calls := a.callers(c.mine.ID.String(), c.list.ClusterID.String())
	now := a.clock()
	for _, v := range c.list.Voters() {
		if v.ID == c.mine.ID {
			continue
		}
		if !slices.ContainsFunc(calls, func(call barrier.Caller) bool { return call.From == v.ID.String() && now-call.At < lateCall }) {
			return phrase.Member(v.Name, v.ID) + " does not call this node when it calls the member whose disk is lost: it sees another host behind that name, or its connection to the old host has not timed out yet, which takes minutes after a loss of power"
		}
	}
	return ""
}

// whoHearsIt names a voter that still receives data from the member whose disk is lost here,
// so that member runs on another host. A voter calls it at its name, which leads to this host
// now. But the voter counts the bytes that it receives, and that count must not have grown
// since the first check.
func (a *agent) whoHearsIt(ctx context.Context) string {
	c := &a.cluster
	told, quiet := a.contacts(ctx, c.mine.ID), make(map[types.ID]bool)
	for voter, contact := range told {
		quiet[voter] = a.isQuiet([2]types.ID{voter, c.mine.ID}, contact.Received)
	}
	for _, m := range c.list.Voters() {
		now, known := told[m.ID]
		before, again := c.heard[m.ID]
		switch {
		case m.ID == c.mine.ID:
		case !known:
			return phrase.Member(m.Name, m.ID) + " does not report its peer traffic at " + strings.Join(m.ClientURLs, ",") + " (/metrics): remove listen-client-http-urls from its configuration, if it is set"
		case now.Connected && !quiet[m.ID], again && now.Received != 0 && now.Received != before.Received: // less than before: that voter was restarted
			return phrase.Member(m.Name, m.ID) + " hears from member " + phrase.Member(c.mine.Name, c.mine.ID) + ": it runs elsewhere"
		}
	}
	if c.heard == nil {
		c.heard = told
	}
	return ""
}

// isQuiet reports whether a voter has received nothing from a member for callTime. Then they are
// not connected, even if the voter says so: an etcd that has joined may count a connection from
// before it was a member, and never notices its end. This proves nothing alone: followers send
// each other almost nothing. Here all voters have answered, the leader too, and all call this
// process at the member's URL.
func (a *agent) isQuiet(who [2]types.ID, received uint64) bool {
	c, now := &a.cluster, a.clock()
	if last, known := c.received[who]; known && last.bytes == received {
		return now-last.since >= callTime
	}
	if c.received == nil {
		c.received = make(map[[2]types.ID]receipt)
	}
	c.received[who] = receipt{received, now}
	return false
}

// whyUnwell says why no voter may be removed now; "" if one may be.
func (a *agent) whyUnwell(ctx context.Context) string {
	c := &a.cluster
	var all []etcdclient.Status
	for _, m := range c.list.Members {
		if m.ID == c.mine.ID {
			continue
		}
		if m.IsLearner {
			return "it has a learner, " + phrase.Member(m.Name, m.ID)
		}
		s, err := a.statusOf(ctx, m)
		if err != nil {
			return err.Error() + a.lostToo(m)
		}
		if len(s.Errors) > 0 {
			return m.Name + " says: " + strings.Join(s.Errors, ", ")
		}
		all = append(all, s)
	}
	var leader *etcdclient.Status
	for i := range all {
		if all[i].Leader == all[i].MemberID {
			leader = &all[i]
		}
	}
	if leader == nil {
		return "none of the others is the leader"
	}
	for i := range all {
		switch s := &all[i]; {
		case s.Leader != leader.MemberID || s.Term != leader.Term:
			return fmt.Sprintf("member %s does not follow the leader, %s", s.MemberID, leader.MemberID)
		case s.Applied+etcdclient.MaxLag < leader.Committed && a.lags(ctx, s.MemberID, leader.Committed):
			return fmt.Sprintf("member %s has applied entry %d of %d", s.MemberID, s.Applied, leader.Committed)
		}
	}
	return ""
}

// lags asks a voter again that seemed to lag: it had answered before the leader did.
func (a *agent) lags(ctx context.Context, id types.ID, committed uint64) bool {
	m, _ := a.cluster.list.ByID(id)
	s, err := a.cluster.conn.Cluster.StatusOf(ctx, m)
	return err != nil || s.Applied+etcdclient.MaxLag < committed
}

// lostToo says that the disk of another voter is empty as well: each of the two nodes then waits for
// the other one.
func (a *agent) lostToo(m etcdclient.Member) string {
	if slices.ContainsFunc(a.view.Peers, func(p barrier.PeerView) bool {
		return hosturl.Same(p.Member.PeerURLs, m.PeerURLs) && (p.Now == barrier.IsWaiting || p.Now == barrier.IsPrepared)
	}) {
		return "; its disk is lost, too, so a human must replace one of the two: --if-running=refuse prints the commands"
	}
	return ""
}
