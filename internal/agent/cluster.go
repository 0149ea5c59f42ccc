package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/dbcopy"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/phrase"
	"github.com/etcdinit/etcdinit/seed"
)

const (
	// fewVoters: below this number no member is replaced. With two voters, a removal would
	// leave one copy of the data.
	fewVoters = 3
)

// clusterView is what a running cluster has said, and since when.
type clusterView struct {
	says         decision.Running
	list         etcdclient.List
	mine         etcdclient.Member // the entry with this node's URLs
	why          string            // the reason, in words, for Hindered, Denied or not Steady
	unfit        string            // the reason for Unfit
	dbSize       int64             // of the cluster's database, in bytes; 0: unknown
	refused      error             // why the last attempt to join failed, until the next one
	tried        time.Duration     // since boot: when that was
	unanswered   int               // member changes without an answer
	invited      types.ID          // a learner with this node's URLs
	invitedSince time.Duration     // since boot: when it was first seen
	barred       etcdclient.Reason // the last reason that kept this node out
	since        time.Duration     // since boot: when that began

	asked    time.Duration      // since boot: when the last consultation began
	answered time.Duration      // since boot: when it ended
	waited   time.Duration      // how much of it was spent on members that do not answer
	silent   map[types.ID]error // those members, and what was seen
	welcome  bool               // this run has taken over a learner that was added for this node
	replaced types.ID           // the voter that this run has removed

	dead      etcdclient.Member // a learner that does not answer anywhere
	deadSince time.Duration     // since boot: when that was first seen; 0: no learner is dead

	lost      types.ID                        // the member whose disk is lost here
	lostSince time.Duration                   // since boot: when all conditions were first seen
	heard     map[types.ID]etcdclient.Contact // the bytes that each voter had received from it then
	received  map[[2]types.ID]receipt         // by voter, and the member that it hears from
	listening time.Duration                   // since boot: when the proof began
	proved    int
	callers   []barrier.Caller
	gone      time.Duration // since boot: when the list first lacked this disk's learner
	strange   time.Duration // since boot: when it first listed members that the records do not have

	conn etcdclient.Connection
}

// receipt is how many bytes a voter had received from another member, and since when.
type receipt struct {
	bytes uint64
	since time.Duration // since boot
}

// forget drops everything that the cluster said, because it was about another directory or
// plan.
func (c *clusterView) forget() {
	c.says, c.why, c.lost, c.lostSince, c.listening, c.gone, c.proved, c.callers = decision.Running{}, "", 0, 0, 0, 0, 0, nil
}

// isJoiner reports whether the directory belongs to a member that was added to a running
// cluster.
func (a *agent) isJoiner() bool {
	return a.state != nil && a.state.Record != nil && a.state.Record.Kind == seed.RecordJoin
}

// turnWords says whose turn it is before this node's, where etcd's own reason does not.
func (a *agent) turnWords(reason etcdclient.Reason) string {
	switch reason {
	case etcdclient.LearnerLimit:
		var before []string
		for _, m := range a.cluster.list.Members {
			if m.IsLearner && m.ID != a.cluster.mine.ID {
				text := phrase.Member(cmp.Or(m.Name, a.plannedName(m.PeerURLs)), m.ID)
				if m.ID == a.cluster.dead.ID {
					text += ", which does not answer anywhere (if its machine will not come back: " + a.Commands.Etcdctl(a.cluster.conn.Endpoints) + " member remove " + m.ID.String() + "),"
				}
				before = append(before, text)
			}
		}
		return "a cluster accepts one new member at a time, and " + strings.Join(before, " and ") + " must become a voter first: "
	case etcdclient.Unhealthy:
		return "a cluster accepts a new member only when all its voters have been connected for five seconds: "
	case etcdclient.Unreachable, etcdclient.NoQuorum, etcdclient.NotInSync, etcdclient.Denied, etcdclient.NotLearner, etcdclient.NoMember, etcdclient.URLTaken, etcdclient.Other:
	}
	return ""
}

// roomAgain reports whether the learners that kept this node out are gone, and forgets them.
func (a *agent) roomAgain() bool {
	c := &a.cluster
	if etcdclient.ReasonOf(c.refused) != etcdclient.LearnerLimit ||
		slices.ContainsFunc(c.list.Members, func(m etcdclient.Member) bool { return m.IsLearner && m.ID != c.mine.ID }) {
		return false
	}
	c.refused = nil
	return true
}

// whyOthers says why the learner with this node's URLs may be another machine: the members do
// not call this node for it, and would not call it for a new one.
// After callTime without a call, nobody is likely to start as that learner.
func (a *agent) whyOthers(ctx context.Context) string {
	c, now := &a.cluster, a.clock()
	if c.invited != c.mine.ID {
		c.invited, c.invitedSince = c.mine.ID, now
	}
	if voter := a.connectedWith(ctx, c.mine.ID); voter != "" {
		return voter + " is connected to learner " + c.mine.ID.String() + ": it runs on another machine"
	}
	called := slices.ContainsFunc(a.callers(c.mine.ID.String(), c.list.ClusterID.String()), func(call barrier.Caller) bool { return now-call.At < lateCall })
	if called || now-c.invitedSince >= callTime {
		return ""
	}
	return "no member calls this node for learner " + c.mine.ID.String() + " yet: another machine may be that member"
}

// connectedWith names a voter that is connected to this member; "" if none says so.
func (a *agent) connectedWith(ctx context.Context, id types.ID) string {
	told := a.contacts(ctx, id)
	for _, m := range a.cluster.list.Voters() {
		if told[m.ID].Connected {
			return phrase.Member(m.Name, m.ID)
		}
	}
	return ""
}

// otherCluster reports that the client ports belong to another cluster than the peer ports, or
// than the cluster that this disk was added to; "" if they do not.
func (a *agent) otherCluster() string {
	got, at := a.cluster.list.ClusterID, strings.Join(a.cluster.conn.Endpoints, ",")
	if a.isJoiner() && a.disk == decision.DiskJoining && got != a.state.ClusterID {
		return fmt.Sprintf("cluster %s answers at %s, and %s was added to %s", got, at, a.plan.Self.Name, a.state.ClusterID)
	}
	for i := range a.view.Peers {
		p := &a.view.Peers[i]
		if p.Last.Kind == barrier.Etcd && !p.Counted && p.Last.ClusterID != got.String() {
			return fmt.Sprintf("cluster %s answers at %s, and %s at %s", got, at, p.Last.ClusterID, p.Last.URL)
		}
	}
	return ""
}

// stillListed notes whether the cluster lists this disk's learner. A list can be old, so the
// learner must be missing from it for a while before that counts.
func (a *agent) stillListed() {
	c := &a.cluster
	c.says.OnDisk = c.mine.ID == a.state.MemberID
	now := a.clock()
	switch {
	case c.says.OnDisk:
		c.gone = 0
	case c.gone == 0:
		c.gone = now
		fallthrough
	case now-c.gone < goneTime:
		c.says.Hindered, c.why = true, fmt.Sprintf("it does not list member %s", a.state.MemberID)
	}
}

// turnPause is the longest pause while the cluster may accept this node at any moment: when the
// learner before it becomes a voter, and five seconds after the last member came up.
func (a *agent) turnPause() time.Duration {
	c := &a.cluster
	switch since := a.clock() - c.since; {
	case c.barred == etcdclient.LearnerLimit && since < quickTurn:
		return minPause
	case (c.barred == etcdclient.LearnerLimit || c.barred == etcdclient.Unhealthy) && since < callTime:
		return soonPause
	}
	return patientPause
}

// severalClusters reports whether etcds of more than one cluster answer for the members of the
// plan.
func (a *agent) severalClusters() bool {
	var first string
	for i := range a.view.Peers {
		last := &a.view.Peers[i].Last
		if last.Kind != barrier.Etcd || a.view.Peers[i].Counted {
			continue
		}
		if first == "" {
			first = last.ClusterID
		}
		if last.ClusterID != first {
			return true
		}
	}
	return false
}

// connect opens the connection to the members' client ports.
func (a *agent) connect() error {
	return a.cluster.conn.Open(a.Admit, a.endpoints(), a.watcher.Addrs.Dial)
}

// endpoints lists the client URLs of the running voters, without this node's own. Learners are
// left out, because they do not answer such questions.
func (a *agent) endpoints() []string {
	var urls []string
	for i := range a.view.Peers {
		for _, l := range a.view.Peers[i].Last.Members {
			if !l.Learner && !hosturl.Same(l.PeerURLs, a.plan.Self.PeerURLs) {
				urls = append(urls, l.ClientURLs...)
			}
		}
	}
	for _, m := range a.cluster.list.Members {
		if !m.IsLearner && !hosturl.Same(m.PeerURLs, a.plan.Self.PeerURLs) {
			urls = append(urls, m.ClientURLs...)
		}
	}
	if a.isJoiner() {
		for _, m := range a.state.Members {
			if !m.IsLearner && m.ID != a.state.MemberID {
				urls = append(urls, m.ClientURLs...)
			}
		}
	}
	if len(urls) == 0 { // no member has published: take the client port of this node's own configuration
		for i := range a.view.Peers {
			if a.view.Peers[i].Now.Etcd() {
				urls = append(urls, a.Etcd.ClientURLsOn(hostOf(&a.view.Peers[i]))...)
			}
		}
	}
	urls = slices.DeleteFunc(urls, func(u string) bool { return strings.HasPrefix(u, "unix") })
	slices.Sort(urls)
	return slices.Compact(urls)
}

// keepHindrance keeps the reason why the cluster does not answer or does not accept this node.
func (a *agent) keepHindrance(err error) error {
	a.cluster.why = err.Error()
	e, known := errors.AsType[*etcdclient.Error](err)
	if !known {
		return err
	}
	if e.Reason != a.cluster.barred || a.cluster.since == 0 {
		a.cluster.barred, a.cluster.since = e.Reason, a.clock()
	}
	switch {
	case e.Reason == etcdclient.Denied:
		a.cluster.says.Denied = true
	case e.Passes():
		a.cluster.says.Hindered = true
	default:
		return &exit.Error{Status: exit.Unsafe, Reason: "cluster-refused", Msg: "the running cluster does not accept this node", Err: err}
	}
	if e.Reason == etcdclient.Unreachable || e.Reason == etcdclient.NoQuorum {
		a.cluster.conn.Close() // the next connection may use other ports
		for i := range a.view.Peers {
			if down, _ := a.withoutQuorum(a.view.Peers[i].Last.Members); down && a.view.Peers[i].Now.Etcd() {
				a.cluster.why += a.downWords()
				break
			}
		}
	}
	return nil
}

// ownEntry reads from the member list what it has at this node's URLs; for a seed that joins,
// at the ID that is on the disk.
func (a *agent) ownEntry(list etcdclient.List) (etcdclient.Member, decision.Entry) {
	m, listed := list.Of(a.plan.Self.PeerURLs)
	if a.disk == decision.DiskJoining {
		m, listed = list.ByID(a.state.MemberID)
	}
	switch {
	case !listed:
		return m, decision.Absent
	case m.IsLearner && m.Started():
		return m, decision.OldLearner
	case m.IsLearner:
		return m, decision.NewLearner
	case m.Started():
		return m, decision.OldVoter
	}
	return m, decision.NewVoter
}

// strangers are the listed members whose URLs are not in the plan.
func (a *agent) strangers(list etcdclient.List) (names []string) {
	if a.disk == decision.DiskJoining { // its plan is the list
		return nil
	}
	for _, m := range list.Members {
		if !a.planned(m.PeerURLs) {
			names = append(names, phrase.Member(m.Name, m.ID)+" at "+strings.Join(m.PeerURLs, ","))
		}
	}
	return names
}

// findDeadLearner looks for a learner that keeps this node out, and checks whether it is dead:
// no answer at its client URLs, and nothing at its peer URL, not even a busy agent, which may be
// copying a large database. It must be in the records. A learner that is not in them must be
// removed by a human.
func (a *agent) findDeadLearner(ctx context.Context) {
	c := &a.cluster
	blocked := etcdclient.ReasonOf(c.refused) == etcdclient.LearnerLimit || c.says.Mine == decision.OldVoter && a.IfRunning == decision.Replace
	var dead *etcdclient.Member
	for i := range c.list.Members {
		if m := &c.list.Members[i]; m.IsLearner && m.ID != c.mine.ID && a.answersNowhere(ctx, m) {
			dead = m
		}
	}
	now := a.clock()
	switch {
	case dead == nil:
		c.dead, c.deadSince = etcdclient.Member{}, 0
	case dead.ID != c.dead.ID || c.deadSince == 0:
		c.dead, c.deadSince = *dead, now
	}
	// callTime is for the moments between the end of its agent and the start of its etcd.
	c.says.Dead = blocked && dead != nil && now-c.deadSince >= max(a.ReplaceAfter, callTime) && !a.connectedToVoter(ctx, dead.ID)
}

// connectedToVoter reports whether a voter is connected to this member, or too few of them say
// that they are not. Then only this node may be unable to reach it.
func (a *agent) connectedToVoter(ctx context.Context, id types.ID) bool {
	told := a.contacts(ctx, id)
	for _, contact := range told {
		if contact.Connected {
			return true
		}
	}
	return len(told) <= len(a.cluster.list.Voters())/2
}

// contacts has, for each other voter, its traffic with a member on its peer port, wherever that
// member runs. A voter that does not report it is left out.
func (a *agent) contacts(ctx context.Context, id types.ID) map[types.ID]etcdclient.Contact {
	told := make(map[types.ID]etcdclient.Contact)
	for _, m := range a.cluster.list.Voters() {
		if m.ID == id || a.cluster.silent[m.ID] != nil {
			continue
		}
		for _, endpoint := range m.ClientURLs {
			began := a.clock()
			callCtx, cancel := context.WithTimeout(ctx, etcdclient.DialTime)
			peers, err := a.cluster.conn.Cluster.Peers(callCtx, endpoint)
			cancel()
			if err == nil {
				told[m.ID] = peers[id]
				break
			}
			a.waitedFor(began, 1)
			a.Log.Debug("whom a member hears from is not known", zap.String("endpoint", endpoint), zap.Error(err))
		}
	}
	return told
}

// answersNowhere reports whether a member of the records does not answer at any URL.
func (a *agent) answersNowhere(ctx context.Context, m *etcdclient.Member) bool {
	for i := range a.view.Peers {
		if p := &a.view.Peers[i]; hosturl.Same(p.Member.PeerURLs, m.PeerURLs) {
			if p.Now != barrier.Silent || p.Last.Busy || p.Called || p.Heard {
				return false
			}
			_, err := a.statusOf(ctx, *m)
			return err != nil
		}
	}
	return false
}

// proveURL counts the members that have called this process for the new ID.
func (a *agent) proveURL(ctx context.Context) {
	c, now := &a.cluster, a.clock()
	if c.listening == 0 || now-c.asked-c.waited > oldRound { // it may have slept in this consultation
		c.listening = now
	}
	c.callers = a.callers(a.state.MemberID.String(), a.state.ClusterID.String())
	c.proved = 0
	voters := c.list.Voters()
	for _, v := range voters {
		for _, call := range c.callers {
			if call.From != v.ID.String() || now-call.At >= lateCall {
				continue
			}
			c.proved++
			c.says.Localhost = c.says.Localhost || len(call.PeerURLs) > 0 && !slices.ContainsFunc(call.PeerURLs, func(u string) bool { return !loopback(u) })
		}
	}
	c.says.Localhost = c.says.Localhost && !loopback(a.plan.Self.PeerURLs[0]) // otherwise it is a cluster on one host
	if c.says.Proved = c.proved > len(voters)/2 && a.leaderCalls(ctx); c.says.Proved {
		c.listening = now // callTime starts again
	}
	c.says.Late = now-c.listening >= callTime
}

// tooOld reports whether the consultation is too old to act on: the process may have slept since, or in
// the middle of it. Time spent waiting for members that do not answer is not counted.
func (a *agent) tooOld() bool {
	c := &a.cluster
	return a.clock()-c.answered > oldRound || c.answered-c.asked-c.waited > oldRound
}

// statusOf asks a member for its status. In one consultation, a member that does not answer is asked
// only once.
func (a *agent) statusOf(ctx context.Context, m etcdclient.Member) (etcdclient.Status, error) {
	c := &a.cluster
	if err := c.silent[m.ID]; err != nil {
		return etcdclient.Status{}, err
	}
	began := a.clock()
	s, err := c.conn.Cluster.StatusOf(ctx, m)
	if etcdclient.ReasonOf(err) == etcdclient.Unreachable && c.silent != nil {
		c.silent[m.ID] = err
		a.waitedFor(began, len(m.ClientURLs))
	}
	return s, err
}

// waitedFor notes the time that calls without an answer took, at most their limit.
func (a *agent) waitedFor(began time.Duration, calls int) {
	a.cluster.waited += min(a.clock()-began, time.Duration(calls)*etcdclient.DialTime)
}

// answering asks one voter after the other for its status, and yields those that answer.
func (a *agent) answering(ctx context.Context) iter.Seq2[etcdclient.Member, etcdclient.Status] {
	return func(yield func(etcdclient.Member, etcdclient.Status) bool) {
		for _, m := range a.cluster.list.Voters() {
			if s, err := a.statusOf(ctx, m); err == nil && !yield(m, s) {
				return
			}
		}
	}
}

// leaderCalls reports whether the leader is among the callers, or is not known: only it sends a new
// member its data.
func (a *agent) leaderCalls(ctx context.Context) bool {
	for _, s := range a.answering(ctx) {
		if s.Leader != 0 {
			return slices.ContainsFunc(a.cluster.callers, func(call barrier.Caller) bool {
				return call.From == s.Leader.String() && a.clock()-call.At < lateCall
			})
		}
	}
	return true
}

// hasShortLog reports whether the leader can send a new member all there is faster than a
// database can be copied: a few entries and little data. In most cases that is its log, of which
// etcd keeps 5000 entries. If the log begins later (after a restore, the revision is ahead of
// it), the leader sends its small database.
func (a *agent) hasShortLog(ctx context.Context) bool {
	for _, s := range a.answering(ctx) {
		if s.Leader == s.MemberID {
			return dbcopy.LogIsShort(s, a.EtcdVersion)
		}
	}
	return false
}

// loopback reports whether a URL leads only to its own host.
func loopback(raw string) bool { return hosturl.Loopback(hosturl.Host(raw)) }
