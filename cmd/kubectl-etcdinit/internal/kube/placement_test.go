package kube

import (
	"testing"

	"github.com/stretchr/testify/assert"
	core "k8s.io/api/core/v1"
)

func TestOnlyKnownKeysMeanLocal(t *testing.T) {
	t.Parallel()
	term := func(keys ...string) (term core.NodeSelectorTerm) {
		for _, key := range keys {
			term.MatchExpressions = append(term.MatchExpressions, core.NodeSelectorRequirement{Key: key, Operator: core.NodeSelectorOpIn})
		}
		return term
	}
	place := func(terms ...core.NodeSelectorTerm) Placement {
		return Placement{Affinity: &core.NodeSelector{NodeSelectorTerms: terms}}
	}
	for _, key := range []string{core.LabelHostname, "topology.topolvm.io/node", "openebs.io/nodename", "openebs.io/nodeid"} {
		assert.False(t, place(term(core.LabelTopologyZone, key)).IsZonal(), key)
	}
	for _, key := range []string{
		"csi.hetzner.cloud/location", "disk-type.gke.io/hyperdisk-balanced", "cloud.google.com/gke-nodepool", "node.example.org/rack",
	} {
		assert.True(t, place(term(core.LabelTopologyZone, key)).IsZonal(), key)
	}
	assert.True(t, place(term(core.LabelHostname), term(core.LabelTopologyZone)).IsZonal(), "either term is enough for a node")

	excluding := term(core.LabelHostname)
	excluding.MatchExpressions[0].Operator = core.NodeSelectorOpNotIn
	assert.True(t, place(excluding).IsZonal())

	local := place(term("example.org/machine"))
	local.isLocal = true
	assert.False(t, local.IsZonal())
}

func TestPlacement(t *testing.T) {
	t.Parallel()
	node := func(name string, ready core.ConditionStatus) *core.Node {
		conditions := []core.NodeCondition{{Type: core.NodeDiskPressure, Status: core.ConditionUnknown}, {Type: core.NodeReady, Status: ready}}
		return &core.Node{Name: name, Status: core.NodeStatus{Conditions: conditions}}
	}
	alive, troubled, dead := node("a", "True"), node("b", "False"), node("c", "Unknown")
	inZone := core.NodeSelectorRequirement{Key: "zone", Operator: core.NodeSelectorOpIn, Values: []string{"z"}}
	zone := &core.NodeSelector{NodeSelectorTerms: []core.NodeSelectorTerm{{MatchExpressions: []core.NodeSelectorRequirement{inZone}}}}
	onHost := core.NodeSelectorRequirement{Key: "hostname", Operator: core.NodeSelectorOpIn, Values: []string{"h"}}
	host := &core.NodeSelector{NodeSelectorTerms: []core.NodeSelectorTerm{{MatchExpressions: []core.NodeSelectorRequirement{inZone, onHost}}}}
	byName := &core.NodeSelector{NodeSelectorTerms: []core.NodeSelectorTerm{{MatchFields: []core.NodeSelectorRequirement{onHost}}}}
	for text, test := range map[string]struct {
		place       Placement
		isReachable bool
	}{
		"no longer exists":                  {place: Placement{isGone: true}},
		"is not tied to a node":             {isReachable: true},
		"hostname in (h), and no such node": {place: Placement{Affinity: byName}},
		"is on the node c, which does not":  {place: Placement{Affinity: host, nodes: []*core.Node{dead}}},
		"is on the node b, which is alive":  {place: Placement{Affinity: host, nodes: []*core.Node{troubled}}, isReachable: true},
		"be used on the node a, which is":   {place: Placement{Affinity: host, nodes: []*core.Node{dead, alive}}, isReachable: true},
		"be used on the node b":             {place: Placement{Affinity: zone, nodes: []*core.Node{troubled}}, isReachable: true},
		"Add a node with zone in (z)":       {place: Placement{Affinity: zone, nodes: []*core.Node{dead}}},
	} {
		assert.Contains(t, test.place.String(), text)
		assert.Equal(t, test.isReachable, test.place.IsReachable(), text)
	}
	both := Placement{nodes: []*core.Node{alive, dead}}
	assert.True(t, both.SharesNodeWith(Placement{nodes: []*core.Node{alive}}))
	assert.False(t, both.SharesNodeWith(Placement{nodes: []*core.Node{troubled, dead}}))
}
