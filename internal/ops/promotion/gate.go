package promotion

// Gate has the conditions for a promotion: a learner that votes before it has all data could
// form a quorum without them. etcd itself requires only nine tenths of the leader's log, so it
// promotes an empty learner.
type Gate struct {
	Listed, Learner bool
	Answers         bool // its etcd answers on its own client port, as the member of this directory
	Stuck           bool // it has been unreachable for stuckTime
	Healthy         bool // it reports no error, and has the leader's term
	CaughtUp        bool // it has applied what was committed before the check, except for etcdclient.MaxLag entries
	// VotersHealthy: most voters are healthy, and none of those has an alarm. A voter that is down may have
	// lost its disk. It is replaced only when there is no learner, so a learner that waited for it
	// would wait forever. With one more healthy voter the cluster tolerates as many failures as
	// before.
	VotersHealthy bool
	Verified      bool // its keys were compared, or that is not needed
	Differs       bool // and they differ from the others' keys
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
	case !g.Answers && g.Stuck:
		return PromoteNudge
	case !g.Answers, !g.Healthy, !g.CaughtUp, !g.VotersHealthy:
		return PromoteWait
	case !g.Verified:
		return PromoteVerify
	case g.Differs:
		return PromoteRefuse
	}
	return PromoteNow
}
