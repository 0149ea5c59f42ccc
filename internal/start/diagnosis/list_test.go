package diagnosis

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/etcd/fixcmd"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/seed"
)

// TestRemovedMemberGetsTheCompleteList: once its data is moved aside, a removed member finds its
// cluster only by its list.
func TestRemovedMemberGetsTheCompleteList(t *testing.T) {
	list := func(names ...string) string {
		for i, name := range names {
			names[i] = name + "=http://" + name + ".example.org:2380"
		}
		return strings.Join(names, ",")
	}
	stale, complete := list("a", "b", "c"), list("a", "d", "e")
	f := newFacts(t, "a", "a", "d", "e")
	f.FromInitialCluster = true
	f.State.Kind = seed.Valid
	f.State.Members = slices.DeleteFunc(slices.Clone(f.Plan.Members), func(m seed.Member) bool { return m.Name == "a" })
	f.Etcd.Name = "a"
	f.Etcd.AdvertisePeerURLs = f.Plan.Self.PeerURLs
	f.Etcd.InitialCluster = stale
	f.Plan = nil

	run := fixcmd.Invocation{Args: strings.Fields("etcdinit exec -- etcd --initial-cluster=" + stale), EtcdStart: fixcmd.EtcdStart{Exec: true}}
	f.Commands.Join = run.Start()
	if e := removedDisk(f, decision.Outcome{}); !slices.Contains(e.Commands, "etcdinit exec -- etcd --initial-cluster="+complete+" &") {
		t.Errorf("in a shell: %q", e.Commands)
	}
	run.Unit = "etcd"
	f.Commands.Join = run.Start()
	e := removedDisk(f, decision.Outcome{})
	if slices.Contains(e.Commands, fixcmd.RestartNoBlock("etcd")) || !strings.Contains(strings.Join(e.Hints, " "), complete) {
		t.Errorf("in a unit: %q, %q", e.Hints, e.Commands)
	}
}
