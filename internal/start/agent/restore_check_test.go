package agent

import "testing"

func TestRestoreNamesItsCheck(t *testing.T) {
	t.Parallel()
	nodes := newLab(t, 2).nodes(t)
	nodes[0].start(t, restoreSnapshot(snapshotOf(t, nodeWithReleasedSeed(t)))).sees("the snapshot", "checking the database")
}
