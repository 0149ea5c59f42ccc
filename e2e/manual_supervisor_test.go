//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// TestPrintedStepsUnderASupervisor follows the refusal of a node that lists only itself, in the printed order, and
// restarts that node after every step. It must never start a cluster of its own.
func TestPrintedStepsUnderASupervisor(t *testing.T) {
	t.Parallel()
	t.Run("lost disk", func(t *testing.T) {
		t.Parallel()
		n := newSupervisedNode(t)
		n.host.Wipe("data")
		n.flags = []string{"--if-running=join"}
		n.followRefusal()
	})
	t.Run("removed member", func(t *testing.T) {
		t.Parallel()
		n := newSupervisedNode(t)
		n.c.remove(n.host)
		n.followRefusal()
	})
}

// supervisedNode is a stopped member of three, whose initial-cluster has only itself.
type supervisedNode struct {
	c     *cluster
	host  *lab.Host
	etcd  map[string]string // the settings that a hint may change
	flags []string          // etcdinit's flags
	proc  *lab.Proc
}

func newSupervisedNode(t *testing.T) *supervisedNode {
	t.Helper()
	c := newCluster(t, shape{size: 3})
	c.CoreDNS(c.dns, c.zone)
	c.init()
	procs := c.start("3.6")
	c.moveLeader(c.hosts[0])
	c.hosts[0].Put("before", "the steps")
	procs[2].Stop()
	h := c.hosts[2]
	settings := map[string]string{"initial-cluster": h.Name + "=" + c.URL(h, 2380), "initial-cluster-state": "new"}
	return &supervisedNode{c: c, host: h, etcd: settings}
}

// restart starts the node, and waits until it has refused or serves. If it serves, it must have the cluster's data.
func (n *supervisedNode) restart() {
	c, h := n.c, n.host
	c.t.Helper()
	if n.proc != nil && n.proc.Running() {
		n.proc.Stop()
	}
	own := fmt.Sprintf("name: %s\ninitial-advertise-peer-urls: %s\nadvertise-client-urls: %s\n", h.Name, c.URL(h, 2380), c.URL(h, 2379))
	own += fmt.Sprintf("initial-cluster: %s\ninitial-cluster-state: %s\n", n.etcd["initial-cluster"], n.etcd["initial-cluster-state"])
	h.Write("etcd.yaml", strings.Replace(c.Config(), "discovery-srv: example.org\n", own, 1))
	args := append([]string{"exec", "--report=report.json"}, n.flags...)
	n.proc = h.Start(etcdinit, append(args, "--", c.Tool("etcd-3.6"), "--config-file", "etcd.yaml")...)
	c.Eventually("a refusal, or a member that serves", 2*time.Minute, func() error {
		if n.proc.Running() && h.TryEtcdctl("--dial-timeout=1s", "--command-timeout=1s", "get", "before").Status != 0 {
			return errors.New("it runs, and does not serve")
		}
		return nil
	})
	if n.proc.Running() {
		require.Equal(c.t, "the steps", h.Get("before"), "the node serves a second cluster")
	}
}

// followRefusal takes each step of the last hint.
func (n *supervisedNode) followRefusal() {
	c := n.c
	n.restart()
	require.False(c.t, n.proc.Running())
	var refusal struct {
		Hints    []string `json:"hints"`
		Commands []string `json:"commands"`
	}
	n.host.ReadJSON("report.json", &refusal)
	require.NotEmpty(c.t, refusal.Commands)
	hint := refusal.Hints[len(refusal.Hints)-1]
	for _, step := range regexp.MustCompile(`set (\S+) to (\S+\w)|run this|start with (\S+)`).FindAllStringSubmatch(hint, -1) {
		switch key, value, flag := step[1], step[2], step[3]; {
		case key != "":
			n.etcd[key] = value
			n.restart()
		case flag != "":
			n.flags = []string{flag}
			n.restart()
		default:
			for _, command := range refusal.Commands {
				c.runAsPrinted(n.host, "3.6", command)
				n.restart()
			}
		}
	}
	require.True(c.t, n.proc.Running(), hint)
	c.wantWorking()
}
