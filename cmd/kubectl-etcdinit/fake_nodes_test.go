package main

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Each member's volume is local: only one node can use it.

func (w *world) nodeOf(pod string) string { return cmp.Or(w.volumes[pod].node, "node-"+pod) }

// fitsNode is the scheduler's decision.
func (w *world) fitsNode(p *fakePod) bool {
	v := w.volumes[p.Name]
	mountsBackups := slices.ContainsFunc(p.Spec.Volumes, func(v core.Volume) bool { return v.PersistentVolumeClaim != nil })
	return !v.hasNoNode && !v.isNodeDown && (!mountsBackups || w.backupNode == "" || w.backupNode == w.nodeOf(p.Name))
}

func (w *world) serveNodes(name string) (code int, object any) {
	var list core.NodeList
	add := func(name string, v *volume) {
		ready := core.NodeCondition{Type: core.NodeReady, Status: core.ConditionTrue}
		if v.isNodeDown {
			ready.Status = core.ConditionUnknown
		}
		if !slices.ContainsFunc(list.Items, func(n core.Node) bool { return n.Name == name }) {
			list.Items = append(list.Items, core.Node{
				ObjectMeta: meta.ObjectMeta{Name: name, Labels: map[string]string{core.LabelHostname: name, core.LabelTopologyZone: name}},
				Spec:       core.NodeSpec{Unschedulable: v.hasNoNode}, Status: core.NodeStatus{Conditions: []core.NodeCondition{ready}},
			})
		}
	}
	for _, pod := range w.podNames() {
		add(w.nodeOf(pod), w.volumes[pod])
	}
	add(cmp.Or(w.backupNode, "spare"), &volume{})
	if name == "" {
		return http.StatusOK, &list
	}
	if i := slices.IndexFunc(list.Items, func(n core.Node) bool { return n.Name == name }); i >= 0 {
		return http.StatusOK, &list.Items[i]
	}
	return http.StatusNotFound, nil
}

func (w *world) serveVolume(name string) (code int, object any) {
	node := w.backupNode
	if name != "pv-backup" {
		node = w.nodeOf(strings.TrimPrefix(name, "pv-"))
	}
	var volume core.PersistentVolume
	if node != "" {
		onNode := core.NodeSelectorRequirement{Key: core.LabelHostname, Operator: core.NodeSelectorOpIn, Values: []string{node}}
		if w.hasZonalDisks {
			onNode.Key = core.LabelTopologyZone
		}
		terms := []core.NodeSelectorTerm{{MatchExpressions: []core.NodeSelectorRequirement{onNode}}}
		volume.Spec.NodeAffinity = &core.VolumeNodeAffinity{Required: &core.NodeSelector{NodeSelectorTerms: terms}}
	}
	return http.StatusOK, &volume
}

// stopNode does what the node controller does to the pod of a node that has died: it changes only the condition Ready.
func (w *world) stopNode(pod string) {
	w.volumes[pod].isNodeDown = true
	p := w.pods[pod]
	if !isReady(p.Pod) {
		return
	}
	p.Status.ContainerStatuses[0].Ready = true
	p.Status.Conditions = []core.PodCondition{
		{Type: core.PodReady, Status: core.ConditionFalse}, {Type: core.ContainersReady, Status: core.ConditionTrue},
	}
}

// powerOff stops the nodes of the pods.
func (w *world) powerOff(pods ...string) {
	w.change(func() {
		for _, pod := range pods {
			w.stopNode(pod)
		}
	})
}

// loseNodes powers the nodes of the pods off, and forces the deletion of the pods, as the runbook says.
func (w *world) loseNodes(pods ...string) {
	w.powerOff(pods...)
	w.change(func() {
		for _, pod := range pods {
			delete(w.pods, pod)
		}
	})
}

// denyNodes leaves the user with what a Role can grant.
func (w *world) denyNodes() {
	w.locked(func() { w.denied = append(w.denied, "get nodes", "list nodes", "get persistentvolumes") })
}
