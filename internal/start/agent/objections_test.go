package agent

import (
	"slices"
	"testing"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/seed"
)

const mistakeText = "a mistake in the configuration"

func withMistake(severity etcdconf.Severity) func(*Config) {
	return func(c *Config) {
		c.Etcd.Objections.Add(severity, &exit.Error{Status: exit.Config, Reason: exit.ReasonConfiguration, Msg: mistakeText})
	}
}

func TestMistakeDoesNotStopARestart(t *testing.T) {
	t.Parallel()
	n := newLab(t, 3).node(t, "m1")
	n.writeStockData(t, func(int, *seed.Member) {})
	res := n.start(t, withMistake(etcdconf.Misleading)).ok()
	if res.Action != Kept || !res.Handoff.Restart || !slices.Contains(res.Warnings, mistakeText) {
		t.Errorf("got %s, %+v, %q; want a kept restart that warns of the mistake", res.Action, res.Handoff, res.Warnings)
	}
}

func TestMistakeStopsANewClusterWithoutWaitingForPeers(t *testing.T) {
	t.Parallel()
	n := newLab(t, 3).node(t, "m1")
	n.start(t, withMistake(etcdconf.Tolerated)).refused(exit.Config, "configuration", mistakeText)
}

// A node that may join learns only from its peers that the cluster is new.
func TestMistakeStopsANewClusterBeforeTheFirstWrite(t *testing.T) {
	t.Parallel()
	nodes := newLab(t, 3).nodes(t)
	mayJoin := func(c *Config) { c.IfRunning = decision.Join }
	first := nodes[0].start(t, mayJoin, withMistake(etcdconf.Tolerated))
	first.sees()
	startAll(t, nodes[1:])
	first.refused(exit.Config, "configuration", mistakeText)
	if state := nodes[0].state(t); state.Kind != seed.Empty || state.DiskID != "" {
		t.Errorf("the directory is %s with the disk ID %q", state.Kind, state.DiskID)
	}
}
