package kube

import (
	"context"
	"slices"
	"sync"
	"time"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// nodeCache keeps one poll from reading a node several times.
type nodeCache struct {
	mu      sync.Mutex
	entries map[string]cachedNode
}

type cachedNode struct {
	state podstate.Node
	// isGivenUp is set if the node is deleted or has the out-of-service taint, so that there is nothing left to taint.
	isGivenUp bool
	readAt    time.Time
}

// StateOf classifies a pod. It reads the node of a pod that is not ready.
func (c *Cluster) StateOf(ctx context.Context, p *core.Pod) podstate.State {
	node := podstate.NodeUnread
	if p.Spec.NodeName != "" && !podstate.IsReady(p) {
		node = c.readNode(ctx, p.Spec.NodeName).state
	}
	return podstate.Classify(p, node, time.Now())
}

func (c *Cluster) readNode(ctx context.Context, name string) cachedNode {
	c.nodes.mu.Lock()
	cached := c.nodes.entries[name]
	c.nodes.mu.Unlock()
	if time.Since(cached.readAt) < pollInterval {
		return cached
	}
	node, err := c.client.CoreV1().Nodes().Get(ctx, name, meta.GetOptions{})
	read := cachedNode{state: podstate.NodeUnread, readAt: time.Now()}
	switch {
	case apierrors.IsNotFound(err):
		read.state, read.isGivenUp = podstate.NodeUnreachable, true
	case err == nil && !responds(node):
		read.state = podstate.NodeUnreachable
		read.isGivenUp = isOutOfService(node)
	case err == nil:
		read.state = podstate.NodeResponds
	}
	c.nodes.mu.Lock()
	defer c.nodes.mu.Unlock()
	c.nodes.entries[name] = read
	return read
}

func isOutOfService(node *core.Node) bool {
	return slices.ContainsFunc(node.Spec.Taints, func(t core.Taint) bool { return t.Key == core.TaintNodeOutOfService })
}

// responds reports whether the node's kubelet is alive. One that reports a problem sets Ready to False, and not to Unknown.
func responds(node *core.Node) bool {
	return !slices.ContainsFunc(node.Status.Conditions, func(c core.NodeCondition) bool {
		return c.Type == core.NodeReady && c.Status == core.ConditionUnknown
	})
}
