package seed

import (
	"slices"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

// Comparison is the result of comparing a stored member with a plan.
type Comparison struct {
	// SameMember reports whether the stored entry for this member includes all peer URLs in the plan,
	// in any equivalent spelling. This field alone determines whether the data may be used, because no
	// two members share a URL.
	SameMember bool
	// StoredSelf is the stored entry for this member. If there is none, because the member is joining
	// and has not caught up or because it was removed, only the ID is set.
	StoredSelf Member
	// Wanted is this member as the plan describes it.
	Wanted Member
	// Added lists the members that are in the plan but not in the data. Removed lists the members that
	// are in the data but not in the plan. Members are compared by peer URL.
	Added, Removed []Member
}

// Compare compares the stored member with a plan. It does not access the disk.
func (s *State) Compare(p *Plan) Comparison {
	c := Comparison{
		StoredSelf: Member{ID: s.MemberID},
		Wanted:     p.Self,
		Added:      missing(p.Members, s.Members),
		Removed:    missing(s.Members, p.Members),
	}
	if s.Self != nil {
		c.StoredSelf = *s.Self
		c.SameMember = containsURLs(s.Self.PeerURLs, p.Self.PeerURLs) && !slices.Contains(s.Removed, s.MemberID)
	}
	return c
}

// missing lists the members of from whose peer URLs no member of in has.
func missing(from, in []Member) []Member {
	return slices.DeleteFunc(slices.Clone(from), func(m Member) bool {
		return slices.ContainsFunc(in, func(o Member) bool {
			return containsURLs(o.PeerURLs, m.PeerURLs) || containsURLs(m.PeerURLs, o.PeerURLs)
		})
	})
}

// containsURLs reports whether all has every URL of some, and some is not empty.
func containsURLs(all, some []string) bool {
	return len(some) > 0 && hosturl.Same(all, slices.Concat(all, some))
}

// packageDefault recognizes the cluster that a distribution's package starts when it is
// installed: one member that only this host can reach.
func packageDefault(members []Member) bool {
	if len(members) != 1 || len(members[0].PeerURLs) == 0 {
		return false
	}
	public := func(u string) bool { return !hosturl.Loopback(hosturl.Host(u)) }
	return !slices.ContainsFunc(slices.Concat(members[0].PeerURLs, members[0].ClientURLs), public)
}
