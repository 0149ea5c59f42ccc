package agent

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/seed"
)

// membersWithTrace returns a cluster of which the first member has a directory that a join has left.
func membersWithTrace(t *testing.T, size int, trace string) []*node {
	t.Helper()
	nodes := newLab(t, size).nodes(t)
	allOK(t, startListed(t, nodes))
	must(t, os.Mkdir(filepath.Join(nodes[0].data, trace), 0o700))
	return nodes
}

// startListed starts nodes with a complete list and the state "new".
func startListed(t *testing.T, nodes []*node, change ...func(*Config)) (runs []*running) {
	t.Helper()
	for _, n := range nodes {
		runs = append(runs, n.start(t, append([]func(*Config){n.withList(t, "new", nodes...)}, change...)...))
	}
	return runs
}

func moveMembersAside(t *testing.T, nodes []*node) {
	t.Helper()
	for _, n := range nodes {
		must(t, os.Rename(filepath.Join(n.data, "member"), filepath.Join(n.data, "member.old")))
	}
}

func TestCompletedJoinDoesNotStopARestore(t *testing.T) {
	t.Parallel()
	for trace, size := range map[string]int{"etcdinit-removed-1": 3, "etcdinit-not-joined-a": 1} {
		t.Run(trace, func(t *testing.T) {
			t.Parallel()
			nodes := membersWithTrace(t, size, trace)
			n := nodes[0]
			n.startAs(t, true, n.withList(t, "new", nodes...)).ok()
			if len(seed.UnfinishedJoinDirs(n.state(t))) != 1 {
				t.Error("a dry run has marked the join")
			}
			n.start(t, n.withList(t, "new", nodes...)).ok()
			moveMembersAside(t, nodes)
			allOK(t, startListed(t, nodes, from(t, backupOf(t, nodes...))))
			wantRestoredMembers(t, size, nodes...)
		})
	}
}

// TestJoinFailsAfterItsStart: the node was removed, and its learner is removed again before etcd has run.
func TestJoinFailsAfterItsStart(t *testing.T) {
	t.Parallel()
	nodes := membersWithTrace(t, 3, "etcdinit-removed-1")
	n := nodes[0]
	n.start(t, n.withList(t, "new", nodes...)).ok()
	moveMembersAside(t, nodes)
	must(t, os.Mkdir(filepath.Join(n.data, "etcdinit-not-joined-a"), 0o700))
	startListed(t, nodes, ifRunning(decision.Replace))[0].sees("has begun to join a cluster", "etcdinit-not-joined-a")
	wantUnseeded(t, nodes...)
}

// TestRestoreContinuesWithoutTheTraces follows the hint of the wait, and does not restart the node.
func TestRestoreContinuesWithoutTheTraces(t *testing.T) {
	t.Parallel()
	for _, state := range []string{"new", "existing"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			nodes := newLab(t, 2).nodes(t)
			trace := filepath.Join(nodes[0].data, "etcdinit-removed-1")
			must(t, os.MkdirAll(trace, 0o700))
			dir := backupOf(t, nodes...)
			var runs []*running
			for _, n := range nodes {
				runs = append(runs, n.start(t, n.withList(t, state, nodes...), from(t, dir)))
			}
			runs[0].sees("has begun to join a cluster", trace)
			wantUnseeded(t, nodes...)
			must(t, os.Remove(trace))
			allOK(t, runs)
			wantRestoredMembers(t, 2, nodes...)
		})
	}
}
