package barrier

import (
	"time"

	"github.com/etcdinit/etcdinit/internal/base/dial"
)

// RoundTime limits a round of probes of up to roundSize members. A member that accepts the connection may
// get more time, see View.RoundExtension.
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
	case m.ID == p.SelfID:
		return 0
	case own == Waiting:
		return waitingConnectionAge
	}
	return p.RoundTime() / 2
}

// Time limits for probes.
const (
	// selfWaitShort is the wait limit of an agent that makes many rounds: if the network does not route
	// packets back to their sender (NAT without hairpin), each round would otherwise take all of
	// RoundTime.
	selfWaitShort = 20 * time.Millisecond
	// selfWaitLong is the wait limit where the answer at this member's own URL matters. After a release,
	// a copy of the disk may answer there. Where an etcd runs, it may be this very member on another
	// machine, whose disk must not be taken for lost.
	selfWaitLong = 250 * time.Millisecond
	// nextURLTime is how long a member's peer URL may take until its next one is asked as well: the
	// network of the first may drop packets.
	nextURLTime = RoundTime / 8
	// waitingConnectionAge is for a waiting agent, which only wants to know who is there.
	waitingConnectionAge = time.Minute
	// logCheckTime is how long checkLog may take without counting for the limit of its round.
	logCheckTime = 2 * time.Second
	// slowCheckTime is how long an etcd must take to admit a connection for later rounds to reuse it.
	slowCheckTime = RoundTime / 2
)

// Time limits for answers.
const (
	ioTimeout = 2 * time.Second
	// certLookupTime limits the lookups for an agent's certificate, so that it gets an answer in its round.
	certLookupTime = 1500 * time.Millisecond
	// quickCheckTime is how long those lookups may keep an etcd's request from being recorded.
	quickCheckTime = 100 * time.Millisecond
	// raftHoldTime delays the answer to an etcd that uses TLS. etcd dials again as soon as it has its
	// answer, and so many handshakes would use up a small CPU limit. It gives up after five seconds.
	raftHoldTime = 3 * time.Second
	// MaxRequestGap is the longest time between two requests of a running etcd whose lookups succeed.
	MaxRequestGap = raftHoldTime + dial.LookupTime
	// snapshotPartTimeout is how long a peer may take for each part of a snapshot.
	snapshotPartTimeout = 30 * time.Second
)

// How long answers and calls stay valid, and how often calls start a round.
const (
	// stableListTime is the time between two equal lists of an etcd: after a restart, etcd 3.4 and 3.5
	// show an empty or unpublished list for 3 to 33 ms.
	stableListTime = time.Second
	wakeBurst      = 20
	wakeEvery      = 250 * time.Millisecond
	// oneWayWindow is how long a request counts if the peer does not answer.
	oneWayWindow = 10 * time.Second
	// contactWindow is how long a request counts for messages: an agent calls at least once in that
	// time, even if each round takes all of its limit.
	contactWindow = 16 * time.Second
	// selfProbeInterval is how long this agent's answer at its own URL counts.
	selfProbeInterval = 15 * time.Second
	// selfRetryInterval is the same time if no answer came soon enough.
	selfRetryInterval = 5 * time.Second
	// lingerGrace is how long a released agent waits for its peers to ask by themselves.
	lingerGrace = 50 * time.Millisecond
)
