package takeover

import "fmt"

// Condition must hold before a member's place is taken.
type Condition struct {
	What string `json:"what"`
	Seen string `json:"seen"`
	OK   bool   `json:"ok"`
}

// Preconditions is what the survivors say about that member.
type Preconditions struct {
	Empty    bool // this node's data directory
	Answer   int  // survivors that answer
	SameID   bool // they all have the same cluster ID
	TooOld   bool // at least one of them runs an etcd whose database cannot be used, see dbcopy.Usable
	Quorum   bool // at least one of them has a quorum
	Listed   bool // all list the member
	Voter    bool // as a voter
	Never    bool // and none has a name or a client URL for it, so it has never published
	Peers    bool // all that answer say which members they are connected to
	Unseen   bool // and none has been connected to it since it started
	Started  int  // voters that are known to have run and that answer
	Voters   int
	Suffices bool // with this one there is a quorum
}

// Conditions are the rows of the table, in their order. All must hold.
func (s Preconditions) Conditions() []Condition {
	return []Condition{
		{"the data directory here is empty", yes(s.Empty, "it is", "it has data"), s.Empty},
		{"a member of the cluster answers", fmt.Sprintf("%d do", s.Answer), s.Answer > 0},
		{"all members that answer belong to one cluster", yes(s.SameID, "they do", "they belong to several"), s.SameID},
		{"all members that answer run etcd 3.5.6 or newer", yes(!s.TooOld, "they do", "an older one may send a wrong database: use rescue --rebirth"), !s.TooOld},
		{"the cluster has no quorum (otherwise the member can be removed)", yes(!s.Quorum, "it has none", "it has one"), !s.Quorum},
		{"all members that answer list this member", yes(s.Listed, "they do", "they do not"), s.Listed},
		{"it is a voter (a learner has no vote)", yes(s.Voter, "it is one", "it is a learner"), s.Voter},
		{"it has never run: no member knows its name or a client URL", yes(s.Never, "none does", "it has published itself, so its disk exists somewhere"), s.Never},
		{"all members that answer say which members have called them (etcd_network_active_peers at their client URLs)", yes(s.Peers, "they do", "they do not: remove listen-client-http-urls from their configuration, or remove the member in another way"), s.Peers},
		{"none of them was connected to it since it started", yes(s.Unseen, "none was", "an etcd has run as it, so its disk exists somewhere"), s.Unseen},
		{"with it, the voters that answer are a quorum", fmt.Sprintf("%d of %d", s.Started+1, s.Voters), s.Suffices},
	}
}

func yes(b bool, one, other string) string {
	if b {
		return one
	}
	return other
}
