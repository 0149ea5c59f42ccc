// Package promotion turns a learner into a voter. etcd itself promotes a learner that has nine
// tenths of the log, even an empty one. This package waits until the learner has caught up, and
// compares the hash of its keys with those of the voters first.
package promotion

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/boottime"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/seed"
)

const (
	minPause = 20 * time.Millisecond
	// soonPause is the longest pause during the first soonTime, in which most promotions finish.
	soonPause = 50 * time.Millisecond
	soonTime  = 10 * time.Second
	// goneTime is how long the member list must lack this member before that counts.
	goneTime = time.Second
	// voterTime is how long a comparison waits for a voter that does not answer.
	voterTime = 10 * time.Second
	// indexPause is the time that a voter gets to raise its index after its revision.
	indexPause = 200 * time.Millisecond
	// promotePause is the longest pause between two checks.
	promotePause = time.Second
	// stuckTime: if a new member has not answered on its client port for this long while the
	// cluster has a leader, the cluster gets a new entry, which wakes the member. After a
	// snapshot on an idle cluster, etcd 3.6 and 3.7 hang without it.
	stuckTime = 3 * time.Second
	// maxNudges is the number of such entries after which the time between them no longer
	// grows.
	maxNudges = 4
	// hashTime limits a comparison; 1.25 GB take 0.8 s.
	hashTime = time.Minute
)

// Options has the settings of a promotion.
type Options struct {
	Etcd      *etcdconf.Config
	Endpoints []string      // client URLs of members in addition to the known ones; may be empty
	Wait      bool          // try until the member votes
	Timeout   time.Duration // of Wait; 0: no limit
	NoVerify  bool          // do not compare the keys' hashes
	Connect   etcdclient.Connect
	Peers     func() (Hasher, error)
	Log       *zap.Logger
	OnWait    func(progress.Wait)

	Clock func() time.Duration // nil: boottime.Now
}

// Hasher asks members for the hash of their keys.
type Hasher interface {
	Hash(ctx context.Context, m etcdclient.Member, revision int64) (etcdclient.Hash, error)
	Close()
}

// Promotion is one run of a promotion.
type Promotion struct {
	opts             Options
	conn             etcdclient.Connection
	id               seed.Identity
	list             etcdclient.List
	mine             etcdclient.Member
	leader           etcdclient.Member // at the last look
	unreachableSince time.Duration     // when it was first found mute; 0: it answers
	unlistedSince    time.Duration     // when the list first lacked it; 0: it has it
	nudges           int
	unanswered       int           // promotions that failed
	voterDownSince   time.Duration // when a voter that may run the same minor first did not answer
	alone            bool          // ask only this member's own etcd
	why              string
	compared         bool
	differs          bool
	split            bool // the voters differ from each other
}

// New returns a promotion of the given member that has not checked anything yet. Simulations
// drive it with Step. Commands use Run.
func New(opts Options, id seed.Identity) *Promotion { return &Promotion{opts: opts, id: id} }

// Clone returns a copy with other options and without the connection.
func (p *Promotion) Clone(opts Options) *Promotion {
	c := *p
	c.opts, c.conn.Cluster = opts, nil
	return &c
}

// State is what a promotion remembers from one step to the next.
type State struct {
	UnreachableSince         time.Duration // since boot; 0 while the learner answers
	Nudges                   int
	Compared, Differs, Alone bool
}

// State returns what the promotion remembers.
func (p *Promotion) State() State {
	return State{UnreachableSince: p.unreachableSince, Nudges: p.nudges, Compared: p.compared, Differs: p.differs, Alone: p.alone}
}

// Run makes the learner of a data directory a voter as soon as that is safe. If the
// member votes already, that is a success. It reports whether it changed anything.
func Run(ctx context.Context, cfg Options) (changed bool, id seed.Identity, err error) {
	ctx, cancel := sleep.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	if cfg.Clock == nil {
		cfg.Clock = boottime.Now
	}
	p := &Promotion{opts: cfg}
	if err = p.identify(ctx); err != nil {
		return false, p.id, err
	}
	defer p.conn.Close()
	pause, start := minPause, time.Now()
	for {
		compared := p.compared
		done, changed, err := p.Step(ctx)
		if done || err != nil {
			return changed, p.id, err
		}
		if p.compared && !compared {
			continue // there is nothing to wait for
		}
		if !cfg.Wait {
			return false, p.id, p.notYet("")
		}
		pause = min(2*pause, promotePause)
		if time.Since(start) < soonTime {
			pause = min(pause, soonPause)
		}
		p.opts.OnWait(progress.Wait{For: "the learner to have all data", Next: pause, Cause: p.why})
		switch err := sleep.For(ctx, pause); {
		case err != nil && sleep.Expired(ctx):
			return false, p.id, p.notYet(err.Error() + ": ")
		case err != nil:
			return false, p.id, fmt.Errorf("%w while waiting for a promotion: %s", err, p.why)
		}
	}
}

// identify reads which member the directory holds. With Wait, it waits for the start that seeds an
// empty one.
func (p *Promotion) identify(ctx context.Context) (err error) {
	for {
		p.id, err = seed.Identify(p.opts.Etcd.DataDir, p.opts.Etcd.WALDir)
		if !exit.IsSeed(err, seed.Foreign) || !p.opts.Wait {
			return err
		}
		p.opts.OnWait(progress.Wait{For: "this node to have a member's data", Next: soonPause, Cause: err.Error()})
		switch serr := sleep.For(ctx, soonPause); {
		case serr != nil && sleep.Expired(ctx):
			return &exit.Error{Status: exit.Disagree, Reason: "not-yet", Msg: serr.Error() + ": " + err.Error()}
		case serr != nil:
			return fmt.Errorf("%w while waiting for a promotion: %s", serr, err.Error())
		}
	}
}

func (p *Promotion) notYet(before string) error {
	return &exit.Error{Status: exit.Disagree, Reason: "not-yet", Msg: fmt.Sprintf("%smember %s of cluster %s is not promoted yet: %s", before, p.id.MemberID, p.id.ClusterID, p.why)}
}

// Step checks once and does what the result requires.
func (p *Promotion) Step(ctx context.Context) (done, changed bool, err error) {
	gate, err := p.fillGate(ctx)
	if err != nil {
		return false, false, p.waitIfTemporary(ctx, err)
	}
	next := gate.Next()
	p.opts.Log.Debug("promotion", zap.Any("gate", gate), zap.String("why", p.why))
	switch next {
	case PromoteDone:
		return true, false, nil
	case PromoteGone:
		if p.unlistedSince = cmp.Or(p.unlistedSince, p.opts.Clock()); p.opts.Wait && p.opts.Clock()-p.unlistedSince < goneTime { // a list of etcd 3.4 can be old
			p.why = "the cluster does not list it"
			return false, false, nil
		}
		return false, false, &exit.Error{Status: exit.Unsafe, Reason: "removed", Msg: fmt.Sprintf("member %s is not listed by cluster %s (asked at %s): it was removed, and the cluster can no longer use its data", p.id.MemberID, p.id.ClusterID, strings.Join(p.conn.Endpoints, ","))}
	case PromoteNudge:
		p.unreachableSince, p.nudges = 0, p.nudges+1
		p.opts.Log.Info("the new member does not answer, and the cluster is idle: writing an entry to wake it", zap.String("member_id", p.id.MemberID.String()))
		return false, false, p.waitIfTemporary(ctx, p.conn.Cluster.Touch(ctx))
	case PromoteVerify:
		return false, false, p.waitIfTemporary(ctx, p.verify(ctx))
	case PromoteRefuse:
		return false, false, p.removeDiffering(ctx)
	case PromoteNow:
		change, cancel := etcdclient.ChangeContext(ctx, p.unanswered)
		defer cancel()
		if err := p.conn.Cluster.Promote(change, p.id.MemberID, p.leader); err != nil {
			p.unanswered++
			return false, false, p.waitIfTemporary(ctx, err)
		}
		return true, true, nil
	case PromoteWait:
	}
	return false, false, nil
}

// waitIfTemporary keeps a temporary error as the reason to wait.
func (p *Promotion) waitIfTemporary(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if sleep.Canceled(ctx) {
		return fmt.Errorf("%w while waiting for a promotion: %s", context.Cause(ctx), err.Error())
	}
	e, known := errors.AsType[*etcdclient.Error](err)
	switch {
	case !known:
		return err
	case e.Reason == etcdclient.Denied:
		return etcdclient.AccessDenied(p.conn.Endpoints, err)
	case !e.Retryable():
		return &exit.Error{Status: exit.Unsafe, Reason: "cluster-refused", Msg: "the running cluster does not promote this member", Err: err}
	}
	p.why = err.Error()
	if e.Reason == etcdclient.Unreachable || e.Reason == etcdclient.NoQuorum {
		p.alone = !p.alone && len(p.list.Members) == 0 // all members in the record may be gone
		p.conn.Close()
	}
	return nil
}

// fillGate checks the conditions.
func (p *Promotion) fillGate(ctx context.Context) (g Gate, err error) {
	if err = p.connect(); err != nil {
		return g, err
	}
	if p.list, err = p.conn.Cluster.List(ctx); err != nil {
		return g, err
	}
	if p.list.ClusterID != p.id.ClusterID {
		return g, &exit.Error{Status: exit.Unsafe, Reason: "another-cluster", Msg: fmt.Sprintf("cluster %s answers at %s, and %s is of cluster %s", p.list.ClusterID, strings.Join(p.conn.Endpoints, ","), p.opts.Etcd.DataDir, p.id.ClusterID)}
	}
	if p.mine, g.Listed = p.list.ByID(p.id.MemberID); g.Listed {
		p.unlistedSince = 0
	}
	if g.Learner = p.mine.IsLearner; !g.Listed || !g.Learner {
		return g, nil
	}
	leader, unwell := p.askVoters(ctx)
	if g.VotersHealthy = unwell == ""; !g.VotersHealthy {
		p.why = unwell
	}
	if leader == nil {
		return g, nil
	}
	own, err := p.ownStatus(ctx)
	if err != nil {
		now := p.opts.Clock()
		p.why, p.unreachableSince = err.Error(), cmp.Or(p.unreachableSince, now)
		g.Stuck = now-p.unreachableSince >= stuckTime<<min(p.nudges, maxNudges)
		return g, nil // it is the reason to wait
	}
	p.unreachableSince, g.Answers = 0, true
	switch g.Healthy, g.CaughtUp = len(own.Errors) == 0 && own.Term == leader.Term, own.Applied+etcdclient.MaxLag >= leader.Committed; {
	case !g.Healthy:
		p.why = fmt.Sprintf("it is in term %d of %d, and says: %s", own.Term, leader.Term, strings.Join(own.Errors, ", "))
	case !g.CaughtUp:
		p.why = fmt.Sprintf("it has applied entry %d of %d", own.Applied, leader.Committed)
	}
	g.Verified, g.Differs = p.compared || p.opts.NoVerify, p.differs
	return g, nil
}

// askVoters returns the leader's status, nil if none is known, and why the voters are not well: an alarm,
// or too few answers.
func (p *Promotion) askVoters(ctx context.Context) (leader *etcdclient.Status, unwell string) {
	unseen, answered := "", 0
	voters := p.list.Voters()
	for _, m := range voters {
		s, err := p.conn.Cluster.StatusOf(ctx, m)
		if err != nil {
			unseen = err.Error()
			continue
		}
		answered++
		if s.Leader != 0 && len(s.Errors) > 0 { // an alarm, which every member repeats
			return nil, m.Name + " says: " + strings.Join(s.Errors, ", ")
		}
		if s.Leader == s.MemberID {
			leader, p.leader = &s, m
		}
	}
	switch {
	case leader == nil && unseen != "":
		return nil, "none of the voters that answer is the leader: " + unseen
	case leader == nil:
		return nil, "the cluster has no leader"
	case answered <= len(voters)/2:
		return leader, unseen
	}
	return leader, ""
}

// ownStatus asks the etcd of this directory, at its published client URLs and at those that it
// listens on.
func (p *Promotion) ownStatus(ctx context.Context) (s etcdclient.Status, err error) {
	urls := append(slices.Clone(p.mine.ClientURLs), etcdconf.LocalURLs(p.opts.Etcd.ClientListeners())...)
	err = errors.New("it has no client URL")
	for _, u := range urls {
		if s, err = p.conn.Cluster.Status(ctx, u); err == nil && s.MemberID == p.id.MemberID {
			return s, nil
		}
		if err == nil {
			err = fmt.Errorf("at %s answers member %s", u, s.MemberID)
		}
	}
	return s, fmt.Errorf("its etcd does not answer yet: %w", err)
}

// connect opens a connection to all known client URLs of other members.
func (p *Promotion) connect() error {
	urls := slices.Clone(p.opts.Endpoints)
	if r := p.id.Record; r != nil {
		for _, m := range r.Members {
			if m.ID != p.id.MemberID {
				urls = append(urls, m.ClientURLs...)
			}
		}
	}
	for _, m := range p.list.Members {
		if m.ID != p.id.MemberID && !m.IsLearner {
			urls = append(urls, m.ClientURLs...)
		}
	}
	if p.alone {
		urls = nil
	}
	if len(urls) == 0 || p.id.Record == nil || p.id.Record.Kind != seed.RecordJoin {
		// a voter knows the others; a learner does not list them
		urls = append(urls, etcdconf.LocalURLs(p.opts.Etcd.ClientListeners())...)
	}
	slices.Sort(urls)
	return p.conn.Open(p.opts.Connect, slices.Compact(urls), nil)
}
