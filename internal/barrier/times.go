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
	// lineTime is how long a connection is used once this disk has an ID: a name may lead to
	// another host by then, and the members agree on what answers where the names lead.
	lineTime = time.Second
	// Where its first answer takes long, because hundreds of agents share a machine, it is used for
	// lineFactor times that, but not longer than slowLineTime.
	lineFactor   = 20
	slowLineTime = 5 * time.Second
	// waitingLineTime is for a waiting agent, which only wants to know who is there.
	waitingLineTime = time.Minute
	// answerTime is the part of a round that must be left for an answer after the handshake.
	answerTime = RoundTime / 4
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
