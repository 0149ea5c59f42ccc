package barrier

import (
	"slices"

	"github.com/etcdinit/etcdinit/internal/base/roster"
)

// Member is one member of a plan, or of a running etcd's /members. Its ID is in etcd's text
// form: lower hex, not padded.
type Member struct {
	ID       string   `json:"id"`
	Name     string   `json:"name"`
	PeerURLs []string `json:"peerURLs"`
	Learner  bool     `json:"learner,omitempty"`

	// These are set only in the list of an etcd. A member is Started if it has published its client
	// URLs.
	ClientURLs []string `json:"-"`
	Started    bool     `json:"-"`
}

// Plan is what all agents must have in common before they can agree.
type Plan struct {
	Digest  string
	SelfID  string
	Members []Member // ascending by ID
	// Content describes the data that the members start with; "" for none.
	Content string
}

// Others returns the members of the plan that are not this agent's.
func (p Plan) Others() []Member {
	return slices.DeleteFunc(slices.Clone(p.Members), func(m Member) bool { return m.ID == p.SelfID })
}

// Me returns this agent's member.
func (p Plan) Me() Member {
	for _, m := range p.Members {
		if m.ID == p.SelfID {
			return m
		}
	}
	return Member{ID: p.SelfID}
}

// ProposalEntry is one entry of a proposal. It names the disk and the run that an agent found at a
// member's URL.
type ProposalEntry struct {
	roster.Seat
	Nonce string `json:"nonce,omitempty"`
}

// rosterOf is a proposal without the runs.
func rosterOf(proposal []ProposalEntry) roster.Roster {
	r := make(roster.Roster, 0, len(proposal))
	for _, s := range proposal {
		r = append(r, s.Seat)
	}
	return r
}
