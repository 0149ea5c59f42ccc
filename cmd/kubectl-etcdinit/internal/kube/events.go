package kube

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// startEvent is the latest event of a pod without a sandbox. The status of such a pod is the same for a disk on a dead node,
// a lost disk, a missing Secret and a broken network plugin. The zero value means that the cause is unknown.
type startEvent struct {
	message   string
	isWarning bool
}

// readStartEvent ignores errors, because no procedure needs the permission to list events.
func (c *Cluster) readStartEvent(ctx context.Context, p *core.Pod) startEvent {
	ofPod := fields.OneTermEqualSelector("involvedObject.uid", string(p.UID))
	list, err := c.client.CoreV1().Events(c.Set.Namespace).List(ctx, meta.ListOptions{FieldSelector: ofPod.String()})
	if err != nil {
		return startEvent{}
	}
	return latestStartEvent(list.Items)
}

func latestStartEvent(events []core.Event) startEvent {
	events = lists.Filter(events, func(e core.Event) bool {
		// Older kubelets repeat this every two minutes, whatever the cause.
		isMountTimeout := strings.HasPrefix(e.Message, "Unable to attach or mount volumes") &&
			(strings.HasSuffix(e.Message, "timed out waiting for the condition") || strings.HasSuffix(e.Message, "context deadline exceeded"))
		return e.Reason != "Scheduled" && e.Reason != "FailedScheduling" && !isMountTimeout
	})
	if len(events) == 0 {
		return startEvent{}
	}
	slices.SortStableFunc(events, func(a, b core.Event) int { return lastSeen(&a).Compare(lastSeen(&b)) })
	latest := &events[len(events)-1]
	return startEvent{message: strings.TrimSuffix(console.OneLine(latest.Message), "."), isWarning: latest.Type == core.EventTypeWarning}
}

// lastSeen allows for both APIs with which a component can record an event.
func lastSeen(e *core.Event) time.Time {
	switch {
	case e.Series != nil:
		return e.Series.LastObservedTime.Time
	case e.LastTimestamp.IsZero():
		return e.EventTime.Time
	}
	return e.LastTimestamp.Time
}

// awaitsDetach reports whether one of the pod's disks is still attached to another node. The wording depends on Kubernetes' version.
func (e startEvent) awaitsDetach() bool {
	return strings.Contains(e.message, "Multi-Attach error") || strings.Contains(e.message, "Waiting for detach")
}

// CannotMountOwnVolume reports whether a member's pod fails to attach or mount one of its PVCs, although no other node holds that disk.
func (c *Cluster) CannotMountOwnVolume(ctx context.Context, p *core.Pod) bool {
	if !podstate.LacksSandbox(p, time.Now()) {
		return false
	}
	event := c.readStartEvent(ctx, p)
	if !event.isWarning || event.awaitsDetach() {
		return false
	}
	claims, _ := c.ClaimsOf(ctx, p.Name) // Without them, the event may concern any other volume.
	return slices.ContainsFunc(claims, func(claim *core.PersistentVolumeClaim) bool {
		return IsBound(claim) && strings.Contains(event.message, strconv.Quote(claim.Spec.VolumeName))
	})
}
