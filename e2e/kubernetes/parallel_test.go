//go:build kubernetes

package kubernetes

import (
	"sync"
	"testing"
	"time"
)

// parallelMembers is how many members the parallel tests may have outside of the namespace etcd. A member
// requests a tenth of a core, so with those in that namespace they fill a node with two cores.
const parallelMembers = 14

var (
	memberSlots = make(chan struct{}, parallelMembers)
	// reserving keeps two tests from waiting for each other with a part of their slots.
	reserving sync.Mutex
	// manualNamespace guards the namespace etcd.
	manualNamespace sync.Mutex
)

// inParallel runs the test beside others, as soon as the node has room for its largest number of members.
func inParallel(t *testing.T, members int) {
	t.Helper()
	t.Parallel()
	reserve(t, members)
	logDuration(t)
}

// firstInParallel is inParallel for a long test, which would run alone at the end if it started late.
func firstInParallel(t *testing.T, members int) {
	t.Helper()
	if len(memberSlots)+members > parallelMembers {
		t.Fatal("the node has no room for another test that starts first: use inParallel")
	}
	reserve(t, members)
	t.Parallel()
}

// inManualNamespace is inParallel for a test that uses the namespace etcd, as the manual's commands do.
func inManualNamespace(t *testing.T) {
	t.Helper()
	t.Parallel()
	manualNamespace.Lock()
	t.Cleanup(manualNamespace.Unlock)
	logDuration(t)
}

// reserve takes a slot for each member until the test ends.
func reserve(t *testing.T, members int) {
	t.Helper()
	reserving.Lock()
	defer reserving.Unlock()
	for range members {
		memberSlots <- struct{}{}
		t.Cleanup(func() { <-memberSlots })
	}
}

// logDuration reports the time from now to the test's end. Go's own figure includes the wait for its turn.
func logDuration(t *testing.T) {
	t.Helper()
	start := time.Now()
	t.Cleanup(func() { t.Logf("%s ran for %.0f s", t.Name(), time.Since(start).Seconds()) })
}
