package barrier

import "time"

// RoundTime limits a round of probes of up to roundSize members.
const (
	RoundTime = 2 * time.Second
	roundSize = 16
)

// RoundTime limits a round of this plan. All members ask each other at the same time, and they may share
// a machine: the 4032 calls of 64 members take two seconds of a processor.
func (p Plan) RoundTime() time.Duration {
	return RoundTime * time.Duration(1+max(len(p.Members)-1, 0)/roundSize)
}

// connectionAge is how long a connection to a member may be reused by an agent in the given state.
//
// Once the disk has an ID, the agents must agree on the processes that the names lead to now. The
// limit is then half a round, which is one second for up to 16 members. This member's own URL is
// always dialed again.
func (p Plan) connectionAge(m Member, own State) time.Duration {
	switch {
	case m.ID == p.Self:
		return 0
	case own == Waiting:
		return waitingLineTime
	}
	return p.RoundTime() / 2
}

// Asking.
const (
	// selfTime is the patience of an agent that makes many rounds: if the network does not route
	// packets back to their sender (NAT without hairpin), each round would otherwise take all of
	// RoundTime.
	selfTime = 20 * time.Millisecond
	// lastSelfTime is the patience after a disk was released, since this member's URL may lead to a
	// copy of it, and where an etcd runs: it may be this very member, on another machine, and must
	// not be called lost.
	lastSelfTime = 250 * time.Millisecond
	// nextURLTime is how long a member's peer URL may take until its next one is asked as well: the
	// network of the first may drop packets.
	nextURLTime = RoundTime / 8
	// waitingLineTime is for a waiting agent, which only wants to know who is there.
	waitingLineTime = time.Minute
)

// Answering.
const (
	ioTimeout = 2 * time.Second
	// contentTimeout is how long a peer may take for each part of a snapshot.
	contentTimeout = 30 * time.Second
)

// How long answers and calls stay valid, and how often calls start a round.
const (
	// settled is the time between two equal lists of an etcd: after a restart, etcd 3.4 and 3.5
	// show an empty or unpublished list for 3 to 33 ms.
	settled   = time.Second
	wakeBurst = 20
	wakeEvery = 250 * time.Millisecond
	// lately is how long a call counts if the peer does not answer.
	lately = 10 * time.Second
	// awhile is how long a call counts for messages: an agent calls at least once in that
	// time, even if each round takes all of its limit.
	awhile = 16 * time.Second
	// ownTime is how long this agent's answer at its own URL counts.
	ownTime = 15 * time.Second
	// missedOwnTime is the same time if no answer came soon enough.
	missedOwnTime = 5 * time.Second
	// comeTime is how long a released agent waits for its peers to ask by themselves.
	comeTime = 50 * time.Millisecond
)
