package inspect

import (
	"context"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
)

// Location is what is known about the volumes of an unschedulable pod. The scheduler's message counts all nodes,
// so it is the same whether their node is dead or only cordoned.
type Location struct {
	Text string // full sentences
	// SeemsLost is set if a volume is gone, or is known to be on a node that is not alive.
	SeemsLost bool
	// IsHidden is set if the user is not allowed to find out.
	IsHidden bool
}

// LocateVolumes describes the first of the PVCs that cannot be reached, or else the last one.
func LocateVolumes(ctx context.Context, c *kube.Cluster, claims []*core.PersistentVolumeClaim) Location {
	location := Location{Text: "It has no volume yet. If that lasts, add a node or a PersistentVolume that it can use."}
	for _, claim := range lists.Filter(claims, kube.IsPlaced) {
		if !kube.IsBound(claim) {
			location.Text = "The PVC " + claim.Name + " has no volume yet, and is tied to the node " + console.OneLine(kube.SelectedNode(claim)) +
				". If no volume can be created there, cordon that node, and replace the member."
			continue
		}
		place, err := c.PlacementOf(ctx, claim)
		switch {
		case apierrors.IsForbidden(err):
			return Location{IsHidden: true, Text: "A node that is only cordoned, tainted or full looks the same. So does " +
				"a network disk that a new node could attach, or a restore whose backup PVC is tied to another node. " +
				"You may not read volumes and nodes, so ask an administrator for the Node Affinity in " +
				c.Kubectl("describe", "pv", claim.Spec.VolumeName) + ", and for the state of that node."}
		case err != nil:
			return Location{Text: "Cannot find the node of its volume: " + console.OneLine(err.Error()) + "."}
		case !place.IsReachable():
			return Location{SeemsLost: !place.IsZonal(), Text: place.String()}
		}
		location.Text = place.String()
	}
	return location
}
