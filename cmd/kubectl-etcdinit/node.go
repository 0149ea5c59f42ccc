package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
)

// nodeCache keeps one poll from reading a node several times.
type nodeCache struct {
	mu      sync.Mutex
	entries map[string]cachedNode
}

type cachedNode struct {
	state  nodeState
	readAt time.Time
}

// stateOf classifies a pod. It reads the node of a pod that is not ready.
func (c *cluster) stateOf(ctx context.Context, p *core.Pod) podState {
	node := nodeUnread
	if p.Spec.NodeName != "" && !isReady(p) {
		node = c.readNode(ctx, p.Spec.NodeName)
	}
	return classify(p, node, time.Now())
}

func (c *cluster) readNode(ctx context.Context, name string) nodeState {
	c.nodes.mu.Lock()
	cached := c.nodes.entries[name]
	c.nodes.mu.Unlock()
	if time.Since(cached.readAt) < pollInterval {
		return cached.state
	}
	state := nodeUnread
	node, err := c.client.CoreV1().Nodes().Get(ctx, name, meta.GetOptions{})
	switch {
	case apierrors.IsNotFound(err), err == nil && !responds(node):
		state = nodeUnreachable
	case err == nil:
		state = nodeResponds
	}
	c.nodes.mu.Lock()
	defer c.nodes.mu.Unlock()
	c.nodes.entries[name] = cachedNode{state: state, readAt: time.Now()}
	return state
}

// responds reports whether the node's kubelet is alive. One that reports a problem sets Ready to False, and not to Unknown.
func responds(node *core.Node) bool {
	return !slices.ContainsFunc(node.Status.Conditions, func(c core.NodeCondition) bool {
		return c.Type == core.NodeReady && c.Status == core.ConditionUnknown
	})
}

// placement is where a PersistentVolume can be used.
type placement struct {
	volume   string
	isGone   bool               // the PersistentVolume does not exist
	affinity *core.NodeSelector // nil if any node can use the volume
	nodes    []*core.Node       // those that can use it
}

// placementOf returns the placement of a bound PVC's volume. It needs permissions that a Role cannot grant.
func (c *cluster) placementOf(ctx context.Context, claim *core.PersistentVolumeClaim) (placement, error) {
	place := placement{volume: claim.Spec.VolumeName}
	volume, err := c.client.CoreV1().PersistentVolumes().Get(ctx, place.volume, meta.GetOptions{})
	if place.isGone = apierrors.IsNotFound(err); place.isGone {
		return place, nil
	}
	if err != nil {
		return placement{}, err
	}
	if volume.Spec.NodeAffinity != nil {
		place.affinity = volume.Spec.NodeAffinity.Required
	}
	list, err := c.client.CoreV1().Nodes().List(ctx, meta.ListOptions{})
	if err != nil {
		return placement{}, err
	}
	for i := range list.Items {
		matches := place.affinity == nil
		if !matches {
			if matches, err = scheduling.MatchNodeSelectorTerms(&list.Items[i], place.affinity); err != nil {
				return placement{}, err
			}
		}
		if matches {
			place.nodes = append(place.nodes, &list.Items[i])
		}
	}
	return place, nil
}

// isReachable reports whether the volume is tied to no node, or to one that is alive.
func (p placement) isReachable() bool {
	return !p.isGone && (p.affinity == nil || slices.ContainsFunc(p.nodes, responds))
}

// isZonal reports whether the volume is tied only to a zone or a region. Such a disk outlasts the nodes.
func (p placement) isZonal() bool {
	if p.affinity == nil {
		return false
	}
	return !slices.ContainsFunc(p.affinity.NodeSelectorTerms, func(term core.NodeSelectorTerm) bool {
		return len(term.MatchFields) > 0 || slices.ContainsFunc(term.MatchExpressions, func(r core.NodeSelectorRequirement) bool {
			return !strings.HasSuffix(r.Key, "zone") && !strings.HasSuffix(r.Key, "region")
		})
	})
}

// sharesNodeWith reports whether a node that is alive can use both volumes.
func (p placement) sharesNodeWith(other placement) bool {
	return slices.ContainsFunc(p.nodes, func(node *core.Node) bool {
		return responds(node) && slices.ContainsFunc(other.nodes, func(n *core.Node) bool { return n.Name == node.Name })
	})
}

// String returns a sentence.
func (p placement) String() string {
	switch {
	case p.isGone:
		return "The PersistentVolume " + p.volume + " no longer exists."
	case p.affinity == nil:
		return "The volume " + p.volume + " is not tied to a node."
	case p.isZonal() && !p.isReachable():
		return "The volume " + p.volume + " is not tied to one node. Add a node with " + describeSelector(p.affinity) + ", which can attach it."
	case len(p.nodes) == 0:
		return "The volume " + p.volume + " needs a node with " + describeSelector(p.affinity) + ", and no such node exists."
	}
	node := p.nodes[max(slices.IndexFunc(p.nodes, responds), 0)]
	if len(p.nodes) > 1 || p.isZonal() {
		return fmt.Sprintf("The volume %s can be used on the node %s, which %s.", p.volume, node.Name, describeNode(node))
	}
	return fmt.Sprintf("The volume %s is on the node %s, which %s.", p.volume, node.Name, describeNode(node))
}

func describeNode(node *core.Node) string {
	switch {
	case !responds(node):
		return "does not respond"
	case node.Spec.Unschedulable:
		return "is alive, but cordoned"
	}
	return "is alive"
}

func describeSelector(selector *core.NodeSelector) string {
	var terms []string
	for _, term := range selector.NodeSelectorTerms {
		var requirements []string
		for _, r := range slices.Concat(term.MatchExpressions, term.MatchFields) {
			requirements = append(requirements, fmt.Sprintf("%s %s (%s)", r.Key, strings.ToLower(string(r.Operator)), strings.Join(r.Values, ", ")))
		}
		terms = append(terms, strings.Join(requirements, " and "))
	}
	return oneLine(strings.Join(terms, " or "))
}

// volumeLocation is what is known about the volumes of an unschedulable pod. The scheduler's message counts all nodes,
// so it is the same whether their node is dead or only cordoned.
type volumeLocation struct {
	text string // full sentences
	// mayBeLost is set if the volumes' node is not alive, or if the user is not allowed to find out.
	mayBeLost bool
	isZonal   bool
}

// warning returns the text for a question about the volumes' deletion without a quorum.
func (l volumeLocation) warning() string {
	if l.isZonal {
		return l.text + " Answer no unless the disk itself is permanently gone."
	}
	return l.text + " Answer no unless the disk or the node is permanently gone."
}

// locateVolumes describes the first of the PVCs that cannot be reached, or else the last one.
func (c *cluster) locateVolumes(ctx context.Context, claims []*core.PersistentVolumeClaim) volumeLocation {
	location := volumeLocation{text: "It has no volume yet. If that lasts, add a node or a PersistentVolume that it can use."}
	for _, claim := range filter(claims, isBound) {
		place, err := c.placementOf(ctx, claim)
		switch {
		case apierrors.IsForbidden(err):
			return volumeLocation{mayBeLost: true, text: "A node that is only cordoned, tainted or full looks the same, and so does " +
				"a network disk that a new node could attach. You may not read volumes and nodes, so ask an administrator for the Node Affinity in " +
				c.kubectl("describe", "pv", claim.Spec.VolumeName) + ", and for the state of that node."}
		case err != nil:
			return volumeLocation{text: "Cannot find the node of its volume: " + oneLine(err.Error()) + "."}
		case !place.isReachable():
			return volumeLocation{mayBeLost: !place.isZonal(), isZonal: place.isZonal(), text: place.String()}
		}
		location.text = place.String()
	}
	return location
}

// sharedNodeWarning returns "" unless the failure of one node would lose the quorum of a cluster that could survive it.
func sharedNodeWarning(pods []*core.Pod, commandLine func(...string) string) string {
	const smallestTolerantCluster = 3
	for _, p := range slices.Backward(pods) {
		sharing := filter(pods, func(other *core.Pod) bool { return other.Spec.NodeName == p.Spec.NodeName })
		if p.Spec.NodeName != "" && len(pods) >= smallestTolerantCluster && len(pods)-len(sharing) <= len(pods)/2 {
			return fmt.Sprintf("%d of the %d members run on the node %s, so its failure would lose the quorum. Add a node, and then move %s "+
				"there: delete its pod or, if its volume is local, run %s.", len(sharing), len(pods), p.Spec.NodeName, p.Name,
				commandLine("replace", p.Name))
		}
	}
	return ""
}

func (c *cluster) warnOfSharedNode() {
	if warning := sharedNodeWarning(c.pods, c.commandLine); warning != "" {
		c.user.warn("%s", warning)
	}
}
