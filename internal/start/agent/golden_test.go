package agent

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/testkit/golden"
)

// emptyNode is the configuration of the first of three nodes.
type emptyNode struct {
	listed   int // the entries of initial-cluster; 0 with a discovery source
	state    string
	restores bool
}

// TestGolden shows the whole message of an empty node whose peers are down. No hint may lead to a second cluster
// without naming the fact that makes it safe.
func TestGolden(t *testing.T) {
	t.Parallel()
	for members, listed := range map[string]int{"source": 0, "whole-list": 3, "list-of-one": 1} {
		for _, state := range []string{"new", "existing"} {
			for suffix, restores := range map[string]bool{"": false, "-restore": true} {
				name := members + "-" + state + suffix
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					n := emptyNode{listed: listed, state: state, restores: restores}
					text := n.ending(t, decision.Refuse) + n.ending(t, decision.Replace)
					golden.Compare(t, "testdata/peers-down/"+name+".golden", text)
				})
			}
		}
	}
}

// ending starts the node alone, and returns its last message without the lab's addresses and paths.
func (e emptyNode) ending(t *testing.T, policy decision.IfRunning) string {
	t.Helper()
	l := newLab(t, 3)
	nodes := l.nodes(t)
	n := nodes[0]
	n.flags = []etcdconf.Flag{etcdFlag("initial-cluster-state", e.state)}
	changes := []func(*Config){ifRunning(policy)}
	if e.listed > 0 {
		changes = append(changes, n.withList(t, e.state, nodes[:e.listed]...))
	}
	backups := backupOf(t, nodes...)
	if e.restores {
		changes = append(changes, restoreFrom(t, backups))
	}
	waitsForPeers := func(w progress.Wait) bool {
		knowsNoPeer := e.listed == 1 && !e.restores
		return waitsFor("m2, m3", "connection refused")(w) || (knowsNoPeer && waitsFor("a running cluster")(w))
	}
	result, err := n.startUntil(t, waitsForPeers, changes...).end()
	if err == nil {
		return fmt.Sprintf("=== --if-running=%s: %s, as stock etcd would start\n", policy, result.Action)
	}
	neutral := strings.NewReplacer(n.data, "/data", backups, "/backups", l.subnet, "192.0.2.", fmt.Sprint(":", l.port), ":2380",
		fmt.Sprint("port ", l.port), "port 2380")
	text := neutral.Replace(exit.Describe(err).Text())
	return fmt.Sprintf("=== --if-running=%s (status %d, %s)\n%s\n", policy, exit.Of(err), exit.ReasonOf(err), text)
}
