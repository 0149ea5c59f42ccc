package seed

import (
	"slices"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

// Comparison compares a stored member with a plan.
type Comparison struct {
	// SameMember reports whether the stored entry of this member has the peer URLs
	// of the plan, in any spelling, and perhaps more. It alone decides whether the
	// data may be used, because no two members share a URL.
	SameMember bool
	// StoredSelf is the stored entry. If there is none (a joining member that has not
	// caught up, a removed member), only its ID is set.
	StoredSelf Member
	// Wanted is the plan's own member.
	Wanted Member
	// Added are members of the plan that are not in the data, Removed are members of
	// the data that are not in the plan. They are compared by peer URL.
	Added, Removed []Member
}

// Compare compares a stored member with a plan. It reads nothing.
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
