package decision

import (
	"slices"

	"github.com/etcdinit/etcdinit/internal/start/barrier"
)

type (
	cond     = func(*Input) bool
	peerCond = func(*barrier.PeerView, *Input) bool
)

func on(disks ...Disk) cond {
	return func(in *Input) bool { return slices.Contains(disks, in.Disk) }
}

func discovered(r Discovered) cond { return func(in *Input) bool { return in.Discovered == r } }

func all(conds ...cond) cond {
	return func(in *Input) bool {
		for _, c := range conds {
			if !c(in) {
				return false
			}
		}
		return true
	}
}

func either(a, b cond) cond { return func(in *Input) bool { return a(in) || b(in) } }

func not(c cond) cond { return func(in *Input) bool { return !c(in) } }

func always(*Input) bool { return true }

func asked(in *Input) bool { return in.Asked }

func restoring(in *Input) bool { return in.Restoring }

func askNobody(in *Input) bool { return in.Policy.AskNobody }

// taken reports whether another process answers at this member's own URL as this member.
func taken(in *Input) bool {
	self := in.View.Self
	return self == barrier.Duplicate || (self.Etcd() && self != barrier.OtherCluster)
}

// duplicate reports whether another run that is committed to the same roster answers at this member's
// own URL.
func duplicate(in *Input) bool {
	return in.View.Self == barrier.Duplicate && in.View.Roster != nil && in.View.SelfLast.Answer.Roster.Equal(in.View.Roster)
}

// ownEtcd reports whether an etcd answers at this member's own URL, although none runs here.
func ownEtcd(in *Input) bool { return in.View.Self.Etcd() }

// complete reports whether this agent's proposal has a disk for every member.
func complete(in *Input) bool { return in.View.Roster != nil }

func shared(in *Input) bool {
	_, _, found := in.View.Roster.Shared()
	return found
}

func anyPeer(p peerCond) cond {
	return func(in *Input) bool {
		for i := range in.View.Peers {
			if p(&in.View.Peers[i], in) {
				return true
			}
		}
		return false
	}
}

// eachPeer is true only if the view has every peer of the plan.
func eachPeer(p peerCond) cond {
	return func(in *Input) bool {
		missed := anyPeer(func(v *barrier.PeerView, in *Input) bool { return !p(v, in) })
		return len(in.View.Peers) == in.Members-1 && !missed(in)
	}
}

func eitherPeer(a, b peerCond) peerCond {
	return func(v *barrier.PeerView, in *Input) bool { return a(v, in) || b(v, in) }
}

func is(s barrier.PeerStatus) peerCond {
	return func(v *barrier.PeerView, _ *Input) bool { return v.Status == s }
}

// runs reports whether the peer is an etcd that does not belong to the proposed roster.
func runs(v *barrier.PeerView, _ *Input) bool { return v.Status.Etcd() && !v.Counted }

// there reports whether the peer is an agent with the same plan that is not released yet.
func there(v *barrier.PeerView, _ *Input) bool {
	return v.Status.Agrees() && v.Status != barrier.IsReleased
}

// ofMyRoster reports whether the peer is an etcd of the proposed roster. Either it was started on a
// pending seed, or that bootstrap is over.
func ofMyRoster(v *barrier.PeerView, _ *Input) bool { return v.Counted }

func agreed(v *barrier.PeerView, _ *Input) bool { return v.Agreed }

func leftOut(v *barrier.PeerView, _ *Input) bool { return v.LeftOut }

// outside reports whether this agent's roster omits the peer.
func outside(v *barrier.PeerView, in *Input) bool {
	return in.View.Roster.Disk(v.Member.ID) == ""
}

func committed(v *barrier.PeerView, _ *Input) bool { return v.Committed }

// releasedAlike reports whether the peer is released under the same cluster ID as this disk.
func releasedAlike(v *barrier.PeerView, in *Input) bool {
	return v.Status == barrier.IsReleased && v.Last.Answer.Roster.Equal(in.View.Roster)
}

func waitsForMe(v *barrier.PeerView, _ *Input) bool {
	return v.Status == barrier.Unstarted && v.StableList
}

// releasedWith reports whether the peer is released under a roster that contains this disk.
func releasedWith(v *barrier.PeerView, in *Input) bool {
	return v.Status == barrier.IsReleased && v.Last.Answer.Roster.Disk(in.View.Plan.Self) == in.View.Disk
}

// awaitedEtcd reports whether a joining disk waits for that peer.
func awaitedEtcd(v *barrier.PeerView, _ *Input) bool { return !v.Status.Etcd() }

// awaited reports whether an empty disk waits for that peer.
func awaited(v *barrier.PeerView, in *Input) bool {
	if in.Disk == DiskPrepared {
		return !v.LeftOut && !v.Agreed
	}
	return !v.LeftOut && !there(v, in)
}

// awaitedCommit reports whether a pending seed waits for that peer. A seed without a roster waits for
// any of its members.
func awaitedCommit(v *barrier.PeerView, in *Input) bool {
	return !v.Committed && (in.View.Roster == nil || !outside(v, in))
}

// badWithout reports whether --without names more than a minority, or a name that is not another
// member's.
func badWithout(in *Input) bool {
	names := in.Policy.Without
	if len(names) > (in.Members-1)/2 {
		return true
	}
	others := in.View.Plan.Others()
	return slices.ContainsFunc(names, func(name string) bool {
		return !slices.ContainsFunc(others, func(m barrier.Member) bool { return m.Name == name })
	})
}
