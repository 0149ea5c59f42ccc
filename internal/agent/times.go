package agent

import (
	"time"

	"github.com/etcdinit/etcdinit/internal/barrier"
)

// This file has every pause and deadline of a run. Those of a single exchange with a peer or a
// running cluster are in barrier/times.go, and at the top of package etcdclient.

// The loop.
const (
	minPause = 20 * time.Millisecond
	maxPause = 2 * time.Second
	// patientPause is the longest pause while members are missing: when they start, they call.
	patientPause = 5 * time.Second
	// settlePause is the longest pause while a list of members must be the same in two checks
	// that are a second apart.
	settlePause = 500 * time.Millisecond
	// soonPause is the longest pause if the wait takes only some seconds.
	soonPause = 50 * time.Millisecond
	// lockTime is how long another etcdinit may work in the data directory: it writes and
	// syncs a few files. At the first check it gets only firstLockTime, because errors that
	// only this node can know must be reported within the first second.
	lockTime      = 5 * time.Second
	firstLockTime = 800 * time.Millisecond
	// A round is too old to act on when actTime more than its limit has passed: it takes all of its
	// limit if a peer does not answer. oldRound is that age for a cluster of the usual size.
	actTime  = time.Second
	oldRound = barrier.RoundTime + actTime
)

// Discovery.
const (
	// othersStart is how long the other members may take to answer if all are started at once.
	othersStart = 10 * time.Second
	// minRecheck is the shortest time until the records are asked again after a mismatch, so
	// that a TTL of a few milliseconds does not cause a busy loop.
	minRecheck = 200 * time.Millisecond
	// watchBudget is how long a source may take to answer while a node waits for its peers.
	watchBudget = 30 * time.Second
	// recheckRecords is how soon the records are looked up again while a peer does not answer
	// as expected; after failures, the time grows up to recheckSeldom.
	recheckRecords = time.Second
	recheckSeldom  = 5 * time.Second
	// recheckSilent is the same time for a peer that has never called: it will when it starts,
	// unless both have moved, and neither has the other's new address yet.
	recheckSilent = 2 * time.Second
	// recheckSoon is the same time for a peer that has called this node but does not answer.
	recheckSoon = 250 * time.Millisecond
)

// A birth.
const (
	// retryBind is the time between two tries to bind a listen address that is in use or missing.
	retryBind = time.Second
	// uncalledTime is how long no peer has to call before that is reported: each agent asks every
	// other one at least once in a few seconds.
	uncalledTime = 5 * time.Second
	// farewellTime is how long a released agent still answers at most.
	farewellTime = time.Second
	// proofTime is the time between the two checks of a proof.
	proofTime = time.Second
	// adviceTime is how long the way out of a roster is still printed after a member has stopped
	// answering: members with the same --timeout end one after the other.
	adviceTime = 10 * time.Second
)

// A join.
const (
	// hasty is a --replace-after that may not outlast a late mount.
	hasty = 10 * time.Second
	// callTime is how long the members of a cluster have to call a new member at its URL. They
	// do so 20 to 60 ms after the add.
	callTime = 10 * time.Second
	// lateCall is how old the last call to a new or a lost member may be: its peers call
	// several times a second.
	lateCall = 5 * time.Second
	// goneTime is how long the member list must lack this disk's learner before that counts.
	goneTime = time.Second
	// recordsTime is how long a member list may have more than the records, which change later
	// where a resolver keeps them.
	recordsTime = 6 * time.Second
	// triedAgain is the pause before this node is added again after another learner has prevented
	// it and is still listed: each try is an entry in the cluster's log.
	triedAgain = time.Second
	// quickTurn is how long the learner before this node needs to become a voter if the database is small.
	quickTurn = time.Second
)

// The etcd that a rebirth starts on a copy.
const (
	// forcedGrace is how long that etcd may take to stop.
	forcedGrace = 30 * time.Second
	forcedLook  = 20 * time.Millisecond
)
