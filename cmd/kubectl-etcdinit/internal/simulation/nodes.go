package simulation

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// Each member's volume is local: only one node can use it.

// NodeOf returns the node of the pod's volume.
func (w *Cluster) NodeOf(pod string) string { return cmp.Or(w.Volumes[pod].node, "node-"+pod) }

// fitsNode is the scheduler's decision.
func (w *Cluster) fitsNode(p *Pod) bool {
	v := w.Volumes[p.Name]
	mountsBackups := slices.ContainsFunc(p.Spec.Volumes, func(v core.Volume) bool { return v.PersistentVolumeClaim != nil })
	acceptsPods := !v.HasNoNode && !v.IsNodeDown && !v.IsOutOfService
	return acceptsPods && (!mountsBackups || w.BackupNode == "" || w.BackupNode == w.NodeOf(p.Name))
}

func (w *Cluster) serveNodes(name string) (code int, object any) {
	var list core.NodeList
	add := func(name string, v *Volume) {
		ready := core.NodeCondition{Type: core.NodeReady, Status: core.ConditionTrue}
		if v.IsNodeDown {
			ready.Status = core.ConditionUnknown
		}
		spec := core.NodeSpec{Unschedulable: v.HasNoNode}
		if v.IsOutOfService {
			spec.Taints = []core.Taint{{Key: core.TaintNodeOutOfService, Effect: core.TaintEffectNoExecute}}
		}
		if !slices.ContainsFunc(list.Items, func(n core.Node) bool { return n.Name == name }) {
			list.Items = append(list.Items, core.Node{
				Name: name, Labels: map[string]string{core.LabelHostname: name, core.LabelTopologyZone: name},
				Spec: spec, Status: core.NodeStatus{Conditions: []core.NodeCondition{ready}},
			})
		}
	}
	for _, pod := range w.PodNames() {
		add(w.NodeOf(pod), w.Volumes[pod])
	}
	add(cmp.Or(w.BackupNode, "spare"), &Volume{})
	if name == "" {
		return http.StatusOK, &list
	}
	if i := slices.IndexFunc(list.Items, func(n core.Node) bool { return n.Name == name }); i >= 0 {
		return http.StatusOK, &list.Items[i]
	}
	return http.StatusNotFound, nil
}

func (w *Cluster) serveVolume(name string) (code int, object any) {
	node := w.BackupNode
	if name != "pv-backup" {
		node = w.NodeOf(strings.TrimPrefix(name, "pv-"))
	}
	var volume core.PersistentVolume
	if node != "" {
		onNode := core.NodeSelectorRequirement{Key: core.LabelHostname, Operator: core.NodeSelectorOpIn, Values: []string{node}}
		if w.HasZonalDisks {
			onNode.Key = core.LabelTopologyZone
		}
		terms := []core.NodeSelectorTerm{{MatchExpressions: []core.NodeSelectorRequirement{onNode}}}
		volume.Spec.NodeAffinity = &core.VolumeNodeAffinity{Required: &core.NodeSelector{NodeSelectorTerms: terms}}
	}
	return http.StatusOK, &volume
}

// listEvents returns the warning of the selected pod, if it gets no sandbox.
func (w *Cluster) listEvents(selector string) *core.EventList {
	var list core.EventList
	for _, p := range w.LivePods() {
		v := w.Volumes[p.Name]
		if selector != "involvedObject.uid="+string(p.UID) || !v.keepsPodFromStarting() {
			continue
		}
		event := core.Event{Type: core.EventTypeWarning, Message: v.StartError}
		if time.Now().Before(v.AttachesAt) {
			event.Message = `Multi-Attach error for volume "pv-` + p.Name + `" Volume is already exclusively attached to one node`
		}
		list.Items = append(list.Items, event)
	}
	return &list
}

// StopNode does what the node controller does to the pod of a node that has died: it changes only the condition Ready.
func (w *Cluster) StopNode(pod string) {
	w.Volumes[pod].IsNodeDown = true
	p := w.Pods[pod]
	if !podstate.IsReady(p.Pod) {
		return
	}
	p.Status.ContainerStatuses[0].Ready = true
	p.Status.Conditions = []core.PodCondition{
		{Type: core.PodReady, Status: core.ConditionFalse}, {Type: core.ContainersReady, Status: core.ConditionTrue},
	}
}
