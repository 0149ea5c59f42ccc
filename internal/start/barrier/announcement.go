package barrier

import (
	"fmt"
	"hash/fnv"
	"strings"
)

// announcement is what a request reports about its sender: its identity, its state and a short hash of
// its proposal. The receiver does not trust it, and uses it only as a reason to probe the sender.
type announcement struct {
	id     string
	nonce  string
	state  State
	key    string
	digest string // of its plan; it is sent in planHeader
}

func (c announcement) String() string {
	return strings.Join([]string{c.id, c.nonce, string(c.state), c.key}, " ")
}

func parseAnnouncement(s string) (announcement, bool) {
	f := strings.Split(s, " ")
	if len(s) > maxText || len(f) != 4 || !validID(f[0]) {
		return announcement{}, false
	}
	return announcement{id: f[0], nonce: f[1], state: State(f[2]), key: f[3]}, true
}

// announcement is what this agent reports about itself in a request. An agent that does not answer
// reports nothing, because the peer would probe it in vain.
func (b *Barrier) announcement() announcement {
	m := &b.machine
	c := announcement{id: m.Plan.Self, nonce: m.Nonce, state: m.State, key: key(m.proposal()), digest: m.Plan.Digest}
	if b.server == nil {
		c.id = ""
	}
	return c
}

// key is a short hash of a proposal, so that a peer can tell a new proposal from the one that
// it knows.
func key(p []ProposalEntry) string {
	if p == nil {
		return "-"
	}
	h := fnv.New64a()
	for _, s := range p {
		fmt.Fprintf(h, "%s %s %s\n", s.Member, s.Disk, s.Nonce)
	}
	return text(h.Sum64())
}
