package promotion

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/phrase"
	"github.com/etcdinit/etcdinit/internal/sleep"
)

// verify compares the keys with those of voters that run the same minor of etcd, at a revision that
// one of them has.
func (p *Promotion) verify(ctx context.Context) error {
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
		return cannotCompare(err)
	case own.Revision < theirs.Revision && own.Applied >= theirs.Applied:
		p.compared, p.differs = true, true
		p.why = fmt.Sprintf("it has applied entry %d, as far as %s, and is at revision %d instead of %d", own.Applied, phrase.Member(with.Name, with.ID), own.Revision, theirs.Revision)
		return nil
	case own.Revision < theirs.Revision:
		p.why = fmt.Sprintf("it is at revision %d of %d", own.Revision, theirs.Revision)
		return nil
	case etcdconf.Older(theirs.Version, own.Version) || etcdconf.Older(own.Version, theirs.Version):
		p.opts.Log.Warn("the hashes of the keys are not compared: no voter runs the same minor of etcd as the learner", zap.String("version", own.Version))
		p.compared = true
		return nil
	}
	peers, err := p.opts.Peers()
	if err != nil {
		return err
	}
	defer peers.Close()
	here := p.mine // its own URL may not lead back to it: NAT without hairpin
	here.PeerURLs = append(slices.Clone(here.PeerURLs), etcdconf.LocalURLs(p.opts.Etcd.PeerListeners())...)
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
		seen = append(seen, fmt.Sprintf("that of %s is %d", phrase.Member(m.Name, m.ID), h.Hash))
	}
	p.compared, p.split = true, len(hashes) > 1
	if p.differs = p.split || !hashes[mine.Hash]; p.differs {
		p.why = fmt.Sprintf("at revision %d the hash of its keys is %d, %s", theirs.Revision, mine.Hash, strings.Join(seen, ", "))
	}
	return nil
}

// compareAgain reads again which entry belongs to the voter's earlier revision, and what the
// learner has. One answer is not exact: etcd reads its revision before its index, and when it
// applies an entry, it raises the index last. So the voter's index is read long after its
// revision, and the learner's revision after its index.
func (p *Promotion) compareAgain(ctx context.Context, with etcdclient.Member) (own etcdclient.Status, applied uint64, err error) {
	if err = sleep.For(ctx, indexPause); err != nil {
		return own, 0, err
	}
	theirs, err := p.conn.Cluster.StatusOf(ctx, with)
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

func cannotCompare(err error) error {
	return &etcdclient.Error{Reason: etcdclient.Unreachable, What: "compare the keys", Err: err}
}

// voterToCompare is a voter whose revision the learner must have, if possible one with its minor of
// etcd, because minors compute different hashes. A follower is better than the leader. same are
// the voters with that minor, without the leader if there are two others.
func (p *Promotion) voterToCompare(ctx context.Context) (with etcdclient.Member, theirs etcdclient.Status, same []etcdclient.Member, err error) {
	own, err := p.ownStatus(ctx)
	if err != nil {
		return with, theirs, nil, cannotCompare(err)
	}
	var unseen error
	best := -1
	for _, m := range p.list.Voters() {
		s, err := p.conn.Cluster.StatusOf(ctx, m)
		if err != nil {
			unseen = err
			continue
		}
		rank := 1
		if s.Leader == s.MemberID {
			rank = 0
		}
		if !etcdconf.Older(s.Version, own.Version) && !etcdconf.Older(own.Version, s.Version) {
			rank += 2
			same = append(same, m)
		}
		if rank > best {
			best, with, theirs = rank, m, s
		}
	}
	if best < 0 { // for a moment, no voter answers: that says nothing about the data
		return with, theirs, nil, cannotCompare(unseen)
	}
	if best >= 2 || unseen == nil {
		p.voterDownSince = 0
	} else if p.voterDownSince = cmp.Or(p.voterDownSince, p.opts.Clock()); p.opts.Clock()-p.voterDownSince < voterTime { // the one that does not answer may run the same minor, but its disk may be lost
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
func (p *Promotion) removeDiffering(ctx context.Context) error {
	if p.split {
		return &exit.Error{
			Status: exit.Differs, Reason: "voters-differ",
			Msg: fmt.Sprintf("member %s of cluster %s is not promoted: the keys of the voters differ from each other, so one of them has wrong data: %s; nothing was changed; find out whose data are right (etcdctl endpoint hashkv --cluster), and replace the members that differ from it, this one too",
				p.id.MemberID, p.id.ClusterID, p.why),
		}
	}
	e := &exit.Error{Status: exit.Differs, Reason: "data-differ", Msg: fmt.Sprintf("member %s of cluster %s is not promoted: %s; its data stay in %s for analysis", p.id.MemberID, p.id.ClusterID, p.why, p.opts.Etcd.DataDir)}
	if err := p.conn.Cluster.Remove(ctx, p.id.MemberID); err != nil {
		e.Msg += "; the learner is still listed"
		return errors.Join(e, err)
	}
	e.Msg += "; the learner was removed"
	return e
}
