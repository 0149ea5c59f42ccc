package agent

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

// Promotion has the settings of a promotion.
type Promotion struct {
	Etcd      *etcdconf.Config
	Endpoints []string      // client URLs of members in addition to the known ones; may be empty
	Wait      bool          // try until the member votes
	Timeout   time.Duration // of Wait; 0: no limit
	NoVerify  bool          // do not compare the keys' hashes
	Admit     Connect
	Peers     func() (Hasher, error)
	Log       *zap.Logger
	OnWait    func(progress.Wait)

	clock func() time.Duration // nil: boottime.Now
}

// Hasher asks members for the hash of their keys.
type Hasher interface {
	Hash(ctx context.Context, m etcdclient.Member, revision int64) (etcdclient.Hash, error)
	Close()
}

// Gate has the conditions for a promotion: a learner that votes before it has all data could
// form a quorum without them. etcd itself requires only nine tenths of the leader's log, so it
// promotes an empty learner.
type Gate struct {
	Listed, Learner bool
	Answers         bool // its etcd answers on its own client port, as the member of this directory
	Mute            bool // it has not answered for muteTime
	Well            bool // it has no alarm, and the leader's term
	Near            bool // it has applied what was committed before the check, except for maxLag entries
	// VotersWell: most voters answer, and none of those has an alarm. A voter that is down may have
	// lost its disk. It is replaced only when there is no learner, so a learner that waited for it
	// would wait forever. With one more healthy voter the cluster tolerates as many failures as
	// before.
	VotersWell bool
	Verified   bool // its keys were compared, or that is not needed
	Differs    bool // and they differ from the others' keys
}

// Promote is the next step of a promotion.
type Promote int

// The steps of a promotion.
const (
	PromoteDone   Promote = iota // it votes already, nothing is left to do
	PromoteGone                  // refuses: the member was removed
	PromoteNudge                 // gives the cluster an entry, and waits
	PromoteWait                  // waits and checks again
	PromoteVerify                // compares the keys
	PromoteRefuse                // refuses: its data differ
	PromoteNow                   // makes it a voter
)

// Next decides: the first matching case.
func (g Gate) Next() Promote {
	switch {
	case !g.Listed:
		return PromoteGone
	case !g.Learner:
		return PromoteDone
	case !g.Answers && g.Mute:
		return PromoteNudge
	case !g.Answers, !g.Well, !g.Near, !g.VotersWell:
		return PromoteWait
	case !g.Verified:
		return PromoteVerify
	case g.Differs:
		return PromoteRefuse
	}
	return PromoteNow
}

// promotion is one run of Promote.
type promotion struct {
	Promotion
	connection
	id         seed.Identity
	list       etcdclient.List
	mine       etcdclient.Member
	leader     etcdclient.Member // at the last look
	since      time.Duration     // when it was first found mute; 0: it answers
	gone       time.Duration     // when the list first lacked it; 0: it has it
	nudges     int
	unanswered int           // promotions that failed
	unseen     time.Duration // when a voter that may run the same minor first did not answer
	alone      bool          // ask only this member's own etcd
	why        string
	checked    bool
	differs    bool
	split      bool // the voters differ from each other
}

// PromoteMember makes the learner of a data directory a voter as soon as that is safe. If the
// member votes already, that is a success. It reports whether it changed anything.
func PromoteMember(ctx context.Context, cfg Promotion) (changed bool, id seed.Identity, err error) {
	ctx, cancel := sleep.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	if cfg.clock == nil {
		cfg.clock = boottime.Now
	}
	p := &promotion{Promotion: cfg}
	if err = p.identify(ctx); err != nil {
		return false, p.id, err
	}
	defer p.close(p.Log)
	pause, start := minPause, time.Now()
	for {
		compared := p.checked
		done, changed, err := p.step(ctx)
		if done || err != nil {
			return changed, p.id, err
		}
		if p.checked && !compared {
			continue // there is nothing to wait for
		}
		if !cfg.Wait {
			return false, p.id, p.notYet("")
		}
		pause = min(2*pause, promotePause)
		if time.Since(start) < callTime {
			pause = min(pause, soonPause)
		}
		p.OnWait(progress.Wait{For: "the learner to have all data", Next: pause, Cause: p.why})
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
func (p *promotion) identify(ctx context.Context) (err error) {
	for {
		p.id, err = seed.Identify(p.Etcd.DataDir, p.Etcd.WALDir)
		if !isSeedError(err, seed.Foreign) || !p.Wait {
			return err
		}
		p.OnWait(progress.Wait{For: "this node to have a member's data", Next: soonPause, Cause: err.Error()})
		switch serr := sleep.For(ctx, soonPause); {
		case serr != nil && sleep.Expired(ctx):
			return &exit.Error{Status: exit.Disagree, Reason: "not-yet", Msg: serr.Error() + ": " + err.Error()}
		case serr != nil:
			return fmt.Errorf("%w while waiting for a promotion: %s", serr, err.Error())
		}
	}
}

func (p *promotion) notYet(before string) error {
	return &exit.Error{Status: exit.Disagree, Reason: "not-yet", Msg: fmt.Sprintf("%smember %s of cluster %s is not promoted yet: %s", before, p.id.MemberID, p.id.ClusterID, p.why)}
}

// step checks once and does what the result requires.
func (p *promotion) step(ctx context.Context) (done, changed bool, err error) {
	gate, err := p.fillGate(ctx)
	if err != nil {
		return false, false, p.keepPassing(ctx, err)
	}
	next := gate.Next()
	p.Log.Debug("promotion", zap.Any("gate", gate), zap.String("why", p.why))
	switch next {
	case PromoteDone:
		return true, false, nil
	case PromoteGone:
		if p.gone = cmp.Or(p.gone, p.clock()); p.Wait && p.clock()-p.gone < goneTime { // a list of etcd 3.4 can be old
			p.why = "the cluster does not list it"
			return false, false, nil
		}
		return false, false, &exit.Error{Status: exit.Unsafe, Reason: "removed", Msg: fmt.Sprintf("member %s is not listed by cluster %s (asked at %s): it was removed, and the cluster can no longer use its data", p.id.MemberID, p.id.ClusterID, strings.Join(p.at, ","))}
	case PromoteNudge:
		p.since, p.nudges = 0, p.nudges+1
		p.Log.Info("the new member does not answer, and the cluster is idle: writing an entry to wake it", zap.String("member_id", p.id.MemberID.String()))
		return false, false, p.keepPassing(ctx, p.link.Touch(ctx))
	case PromoteVerify:
		return false, false, p.keepPassing(ctx, p.verify(ctx))
	case PromoteRefuse:
		return false, false, p.removeDiffering(ctx)
	case PromoteNow:
		change, cancel := changing(ctx, p.unanswered)
		defer cancel()
		if err := p.link.Promote(change, p.id.MemberID, p.leader); err != nil {
			p.unanswered++
			return false, false, p.keepPassing(ctx, err)
		}
		return true, true, nil
	case PromoteWait:
	}
	return false, false, nil
}

// keepPassing keeps a temporary error as the reason to wait.
func (p *promotion) keepPassing(ctx context.Context, err error) error {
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
		return accessDenied(p.at, err)
	case !e.Passes():
		return &exit.Error{Status: exit.Unsafe, Reason: "cluster-refused", Msg: "the running cluster does not promote this member", Err: err}
	}
	p.why = err.Error()
	if e.Reason == etcdclient.Unreachable || e.Reason == etcdclient.NoQuorum {
		p.alone = !p.alone && len(p.list.Members) == 0 // all members in the record may be gone
		p.close(p.Log)
	}
	return nil
}

// accessDenied says how to get access.
func accessDenied(endpoints []string, err error) *exit.Error {
	return &exit.Error{Status: exit.Config, Reason: "access", Msg: "the running cluster at " + strings.Join(endpoints, ",") +
		" refuses this node's credentials; set ETCDINIT_CACERT, ETCDINIT_CERT and ETCDINIT_KEY, or ETCDINIT_USER=name:password (with authentication on, a user with the role root)", Err: err}
}

// fillGate checks the conditions.
func (p *promotion) fillGate(ctx context.Context) (g Gate, err error) {
	if err = p.connect(); err != nil {
		return g, err
	}
	if p.list, err = p.link.List(ctx); err != nil {
		return g, err
	}
	if p.list.ClusterID != p.id.ClusterID {
		return g, &exit.Error{Status: exit.Unsafe, Reason: "another-cluster", Msg: fmt.Sprintf("cluster %s answers at %s, and %s is of cluster %s", p.list.ClusterID, strings.Join(p.at, ","), p.Etcd.DataDir, p.id.ClusterID)}
	}
	if p.mine, g.Listed = p.list.ByID(p.id.MemberID); g.Listed {
		p.gone = 0
	}
	if g.Learner = p.mine.IsLearner; !g.Listed || !g.Learner {
		return g, nil
	}
	leader, unwell := p.askVoters(ctx)
	if g.VotersWell = unwell == ""; !g.VotersWell {
		p.why = unwell
	}
	if leader == nil {
		return g, nil
	}
	own, err := p.ownStatus(ctx)
	if err != nil {
		now := p.clock()
		p.why, p.since = err.Error(), cmp.Or(p.since, now)
		g.Mute = now-p.since >= muteTime<<min(p.nudges, maxNudges)
		return g, nil // it is the reason to wait
	}
	p.since, g.Answers = 0, true
	switch g.Well, g.Near = len(own.Errors) == 0 && own.Term == leader.Term, own.Applied+maxLag >= leader.Committed; {
	case !g.Well:
		p.why = fmt.Sprintf("it is in term %d of %d, and says: %s", own.Term, leader.Term, strings.Join(own.Errors, ", "))
	case !g.Near:
		p.why = fmt.Sprintf("it has applied entry %d of %d", own.Applied, leader.Committed)
	}
	g.Verified, g.Differs = p.checked || p.NoVerify, p.differs
	return g, nil
}

// askVoters returns the leader's status, nil if none is known, and why the voters are not well: an alarm,
// or too few answers.
func (p *promotion) askVoters(ctx context.Context) (leader *etcdclient.Status, unwell string) {
	unseen, answered := "", 0
	voters := p.list.Voters()
	for _, m := range voters {
		s, err := p.link.StatusOf(ctx, m)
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
func (p *promotion) ownStatus(ctx context.Context) (s etcdclient.Status, err error) {
	urls := append(slices.Clone(p.mine.ClientURLs), listenersHere(p.Etcd)...)
	err = errors.New("it has no client URL")
	for _, u := range urls {
		if s, err = p.link.Status(ctx, u); err == nil && s.MemberID == p.id.MemberID {
			return s, nil
		}
		if err == nil {
			err = fmt.Errorf("at %s answers member %s", u, s.MemberID)
		}
	}
	return s, fmt.Errorf("its etcd does not answer yet: %w", err)
}

// connect opens a connection to all known client URLs of other members.
func (p *promotion) connect() error {
	urls := slices.Clone(p.Endpoints)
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
		urls = append(urls, listenersHere(p.Etcd)...)
	}
	slices.Sort(urls)
	return p.open(p.Admit, slices.Compact(urls), nil, p.Log)
}

// verify compares the keys with those of voters that run the same minor of etcd, at a revision that
// one of them has.
func (p *promotion) verify(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, hashTime)
	defer cancel()
	with, theirs, same, err := p.voterToCompare(ctx)
	if err != nil {
		return err
	}
	// The order matters: the learner must have what the voter had before, once it has applied
	// as much.
	own, err := p.ownStatus(ctx)
	if err == nil && own.Revision < theirs.Revision && own.Applied >= theirs.Applied {
		own, theirs.Applied, err = p.compareAgain(ctx, with)
	}
	switch {
	case err != nil:
		return unanswered(err)
	case own.Revision < theirs.Revision && own.Applied >= theirs.Applied:
		p.checked, p.differs = true, true
		p.why = fmt.Sprintf("it has applied entry %d, as far as %s, and is at revision %d instead of %d", own.Applied, describe(with.Name, with.ID), own.Revision, theirs.Revision)
		return nil
	case own.Revision < theirs.Revision:
		p.why = fmt.Sprintf("it is at revision %d of %d", own.Revision, theirs.Revision)
		return nil
	case older(theirs.Version, own.Version) || older(own.Version, theirs.Version):
		p.Log.Warn("the hashes of the keys are not compared: no voter runs the same minor of etcd as the learner", zap.String("version", own.Version))
		p.checked = true
		return nil
	}
	peers, err := p.Peers()
	if err != nil {
		return err
	}
	defer peers.Close()
	here := p.mine // its own URL may not lead back to it: NAT without hairpin
	here.PeerURLs = append(slices.Clone(here.PeerURLs), urlsHere(p.Etcd.PeerListeners())...)
	mine, err := peers.Hash(ctx, here, theirs.Revision)
	if err != nil {
		return err
	}
	// The learner's database may be a copy of one voter's, with its faults. So several voters are asked.
	var seen []string
	hashes := map[uint32]bool{}
	for _, m := range same {
		h, err := peers.Hash(ctx, m, theirs.Revision)
		switch {
		case err != nil:
			return err
		case h.CompactRevision != mine.CompactRevision:
			p.why = "a compaction is under way"
			return nil
		}
		hashes[h.Hash] = true
		seen = append(seen, fmt.Sprintf("that of %s is %d", describe(m.Name, m.ID), h.Hash))
	}
	p.checked, p.split = true, len(hashes) > 1
	if p.differs = p.split || !hashes[mine.Hash]; p.differs {
		p.why = fmt.Sprintf("at revision %d the hash of its keys is %d, %s", theirs.Revision, mine.Hash, strings.Join(seen, ", "))
	}
	return nil
}

// compareAgain reads again which entry belongs to the voter's earlier revision, and what the
// learner has. One answer is not exact: etcd reads its revision before its index, and when it
// applies an entry, it raises the index last. So the voter's index is read long after its
// revision, and the learner's revision after its index.
func (p *promotion) compareAgain(ctx context.Context, with etcdclient.Member) (own etcdclient.Status, applied uint64, err error) {
	if err = sleep.For(ctx, minRecheck); err != nil {
		return own, 0, err
	}
	theirs, err := p.link.StatusOf(ctx, with)
	if err != nil {
		return own, 0, err
	}
	before, err := p.ownStatus(ctx)
	if err != nil {
		return own, 0, err
	}
	own, err = p.ownStatus(ctx)
	own.Applied = before.Applied
	return own, theirs.Applied, err
}

func unanswered(err error) error {
	return &etcdclient.Error{Reason: etcdclient.Unreachable, What: "compare the keys", Err: err}
}

// voterToCompare is a voter whose revision the learner must have, if possible one with its minor of
// etcd, because minors compute different hashes. A follower is better than the leader. same are
// the voters with that minor, without the leader if there are two others.
func (p *promotion) voterToCompare(ctx context.Context) (with etcdclient.Member, theirs etcdclient.Status, same []etcdclient.Member, err error) {
	own, err := p.ownStatus(ctx)
	if err != nil {
		return with, theirs, nil, unanswered(err)
	}
	var unseen error
	best := -1
	for _, m := range p.list.Voters() {
		s, err := p.link.StatusOf(ctx, m)
		if err != nil {
			unseen = err
			continue
		}
		rank := 1
		if s.Leader == s.MemberID {
			rank = 0
		}
		if !older(s.Version, own.Version) && !older(own.Version, s.Version) {
			rank += 2
			same = append(same, m)
		}
		if rank > best {
			best, with, theirs = rank, m, s
		}
	}
	if best < 0 { // for a moment, no voter answers: that says nothing about the data
		return with, theirs, nil, unanswered(unseen)
	}
	if best >= 2 || unseen == nil {
		p.unseen = 0
	} else if p.unseen = cmp.Or(p.unseen, p.clock()); p.clock()-p.unseen < callTime { // the one that does not answer may run the same minor, but its disk may be lost
		return with, theirs, nil, unseen
	}
	if len(same) > 2 { // two followers are enough: while a member computes its hash, it applies nothing
		same = slices.DeleteFunc(same, func(m etcdclient.Member) bool { return m.ID == p.leader.ID })
	}
	return with, theirs, same, nil
}

// removeDiffering removes the learner, because its keys differ from those of all voters. It never
// voted. Its disk stays as it is. If the voters themselves differ, it may be the learner that is
// right, and nothing is removed.
func (p *promotion) removeDiffering(ctx context.Context) error {
	if p.split {
		return &exit.Error{
			Status: exit.Differs, Reason: "voters-differ",
			Msg: fmt.Sprintf("member %s of cluster %s is not promoted: the keys of the voters differ from each other, so one of them has wrong data: %s; nothing was changed; find out whose data are right (etcdctl endpoint hashkv --cluster), and replace the members that differ from it, this one too",
				p.id.MemberID, p.id.ClusterID, p.why),
		}
	}
	e := &exit.Error{Status: exit.Differs, Reason: "data-differ", Msg: fmt.Sprintf("member %s of cluster %s is not promoted: %s; its data stay in %s for analysis", p.id.MemberID, p.id.ClusterID, p.why, p.Etcd.DataDir)}
	if err := p.link.Remove(ctx, p.id.MemberID); err != nil {
		e.Msg += "; the learner is still listed"
		return errors.Join(e, err)
	}
	e.Msg += "; the learner was removed"
	return e
}
