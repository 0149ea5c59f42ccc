package agent

import "time"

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
	// lockTime is how long another etcdinit may work in the data directory: it writes and
	// syncs a few files. At the first check it gets only firstLockTime, because errors that
	// only this node can know must be reported within the first second.
	lockTime      = 5 * time.Second
	firstLockTime = 800 * time.Millisecond
	// A round is too old to act on when actTime more than its limit has passed: it takes all of its
	// limit if a peer does not answer. oldRound is that age for a cluster of the usual size.
	actTime = time.Second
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
	// farewellTime is how long a released agent still answers at most.
	farewellTime = time.Second
)

// A join.
const (
	// hasty is a --replace-after that may not outlast a late mount.
	hasty = 10 * time.Second
)
