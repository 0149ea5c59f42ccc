package kube

import (
	"context"
	"strings"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// etcdinit logs these waits while it delays a healthy pod. Each ends by itself. A test in the main module reads them from here.
const (
	// awaitsConnection is followed by a member's name. The other members then have a quorum, or have not answered yet.
	awaitsConnection = "a connection to "
	awaitsOwnRecord  = "this pod's DNS record"
	awaitsRecords    = "the pods' DNS records"
)

// IsRestarting reports whether the pod is expected to become ready by itself. After a reboot of its node, the pod is old
// and its containers have restarted, so only the log shows that.
func (c *Cluster) IsRestarting(ctx context.Context, p *core.Pod) bool {
	if c.StateOf(ctx, p).IsRestarting() {
		return true
	}
	wait := c.starterWait(ctx, p)
	return strings.HasPrefix(wait, awaitsConnection) || strings.HasPrefix(wait, awaitsOwnRecord) || strings.HasPrefix(wait, awaitsRecords)
}

// AwaitsConnection reports whether etcdinit delays the pod's etcd until it reaches the other members.
func (c *Cluster) AwaitsConnection(ctx context.Context, p *core.Pod) bool {
	return strings.HasPrefix(c.starterWait(ctx, p), awaitsConnection)
}

// starterWait returns what the pod's starter is waiting for, or "".
func (c *Cluster) starterWait(ctx context.Context, p *core.Pod) string {
	starter := c.Starter.Container.Name
	if state := c.StateOf(ctx, p); state != podstate.Restarting && state != podstate.Waiting || !podstate.IsRunning(p, starter) {
		return ""
	}
	if wait, isWaiting := strings.CutPrefix(c.lastMessage(ctx, p, starter), output.WaitPrefix+" "); isWaiting {
		return wait
	}
	return ""
}
