package backup

import (
	"cmp"
	"context"
	"slices"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

// SharedClaimHint is the remedy for any SharedClaimError.
const SharedClaimHint = "move the backups to a ReadWriteMany PVC or to S3, and update the CronJob"

// SharedClaimError means that a restore would leave a member unable to start, because it cannot mount the backups.
type SharedClaimError struct {
	Cause string
	hints []string // in addition to SharedClaimHint
}

func (e *SharedClaimError) Error() string {
	return console.WithHints(e.Cause+". Nothing was changed", append([]string{SharedClaimHint}, e.hints...)...).Error()
}

// PreferMembersNode makes the jobs run on the members' node, if they all share one. A volume that can move
// then does so, and CheckSharedClaims does not mistake it for one that is tied to another node.
func PreferMembersNode(c *kube.Cluster, b *podspec.BackupJob) {
	nodes := nodesOf(c.Pods)
	if len(nodes) != 1 {
		return
	}
	spec := &b.Template().Spec
	spec.Affinity = cmp.Or(spec.Affinity, &core.Affinity{})
	spec.Affinity.NodeAffinity = cmp.Or(spec.Affinity.NodeAffinity, &core.NodeAffinity{})
	preferred := &spec.Affinity.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution
	byName := core.NodeSelectorRequirement{Key: meta.ObjectNameField, Operator: core.NodeSelectorOpIn, Values: nodes}
	const highestWeight = 100
	*preferred = append(*preferred, core.PreferredSchedulingTerm{
		Weight: highestWeight, Preference: core.NodeSelectorTerm{MatchFields: []core.NodeSelectorRequirement{byName}},
	})
}

// nodesOf returns each node on which one of the pods is scheduled.
func nodesOf(pods []*core.Pod) (nodes []string) {
	for _, p := range pods {
		if p.Spec.NodeName != "" && !slices.Contains(nodes, p.Spec.NodeName) {
			nodes = append(nodes, p.Spec.NodeName)
		}
	}
	return nodes
}

// CheckSharedClaims fails if not all members can mount a PVC that a restore adds to their pods.
func CheckSharedClaims(ctx context.Context, c *kube.Cluster, b *podspec.BackupJob) error {
	volumes := c.Starter.RestoreAdditions(podspec.Task{Container: podspec.RestoreContainer}, b, c.Set.Spec.Template.Spec.Volumes).Volumes
	jobNode := b.LastNode
	nodes := nodesOf(c.Pods)
	for _, v := range lists.Filter(volumes, func(v core.Volume) bool { return v.PersistentVolumeClaim != nil }) {
		claim, err := c.Claim(ctx, v.PersistentVolumeClaim.ClaimName)
		if err != nil {
			return err
		}
		modes := slices.Concat(claim.Spec.AccessModes, claim.Status.AccessModes)
		fitsAnyNodes := slices.Contains(modes, core.ReadWriteMany) || slices.Contains(modes, core.ReadOnlyMany)
		fitsOneNode := slices.Contains(modes, core.ReadWriteOnce) && len(nodes) <= 1
		if len(c.Pods) > 1 && !fitsAnyNodes && !fitsOneNode {
			return &SharedClaimError{Cause: "the members cannot all mount the PVC " + claim.Name + ", because it is not ReadWriteMany"}
		}
		err = checkSameNodes(ctx, c, claim)
		if !apierrors.IsForbidden(err) {
			if err != nil {
				return err
			}
			continue
		}
		// Without access to volumes and nodes, only the job shows where the backups can be mounted.
		if !fitsAnyNodes && jobNode != "" && len(nodes) > 0 && !slices.Contains(nodes, jobNode) {
			return &SharedClaimError{
				Cause: "the PVC " + claim.Name + " was mounted on the node " + jobNode + ", where no member runs, and may be tied to that node",
				hints: []string{"if it can move to another node, run the command as a user who may get persistentvolumes and list nodes"},
			}
		}
	}
	return nil
}

// checkSameNodes fails if no node can use both the backups and a member's volume. That member's pod would then look
// as if its node had died.
func checkSameNodes(ctx context.Context, c *kube.Cluster, backups *core.PersistentVolumeClaim) error {
	if !kube.IsBound(backups) {
		return nil
	}
	backupPlace, err := c.PlacementOf(ctx, backups)
	if err != nil || backupPlace.Affinity == nil {
		return err
	}
	for _, p := range c.Pods {
		claims, err := c.ClaimsOf(ctx, p.Name)
		if err != nil {
			return err
		}
		for _, claim := range lists.Filter(claims, kube.IsBound) {
			place, err := c.PlacementOf(ctx, claim)
			if err != nil {
				return err
			}
			if place.IsReachable() && !place.SharesNodeWith(backupPlace) {
				return &SharedClaimError{Cause: "no node can mount both the PVC " + backups.Name + " and the volume of " + p.Name}
			}
		}
	}
	return nil
}
