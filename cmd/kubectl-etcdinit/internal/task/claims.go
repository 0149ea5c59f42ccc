package task

import (
	"context"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/inspect"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// InspectClaims returns the PVCs that the pod may have to lose to become empty, and what the member's data is like.
// A PVC that is known to hold other files is among them only if it may tie the pod to a lost node.
func (v *Volumes) InspectClaims(ctx context.Context, pod string) ([]*core.PersistentVolumeClaim, output.Disk, error) {
	claims, err := v.cluster.ClaimsOf(ctx, pod)
	if err != nil {
		return nil, output.Disk{}, err
	}
	disks, err := v.InspectAll(ctx, []*core.Pod{v.cluster.Pod(pod)})
	state := v.cluster.StateOf(ctx, v.cluster.Pod(pod))
	lacksNode := state == podstate.Unschedulable || state == podstate.Unreachable
	return lists.Filter(claims, func(claim *core.PersistentVolumeClaim) bool {
		return v.mayHoldData(pod, claim) || lacksNode && v.mayBeLost(ctx, claim)
	}), disks[0], err
}

func (v *Volumes) mayBeLost(ctx context.Context, claim *core.PersistentVolumeClaim) bool {
	location := inspect.LocateVolumes(ctx, v.cluster, []*core.PersistentVolumeClaim{claim})
	return location.SeemsLost || location.IsHidden
}

// holdsData reports whether the pod's PVC is known to hold the member's database or WAL.
func (v *Volumes) holdsData(pod string, claim *core.PersistentVolumeClaim) bool {
	return slices.Contains(v.cluster.Starter.DataVolumes(v.cluster.Set), strings.TrimSuffix(claim.Name, "-"+pod))
}

func (v *Volumes) mayHoldData(pod string, claim *core.PersistentVolumeClaim) bool {
	return v.cluster.Starter.DataVolumes(v.cluster.Set) == nil || v.holdsData(pod, claim)
}

// ConfirmDeletion asks q, which is about the deletion of the pod's PVCs, and returns those that may be deleted. If any of them
// may hold other files than the member's data, the user chooses by typing their names, even with --yes.
func (v *Volumes) ConfirmDeletion(
	ctx context.Context, q Question, pod string, claims []*core.PersistentVolumeClaim,
) ([]*core.PersistentVolumeClaim, error) {
	chosen, err := v.chooseClaims(ctx, q, pod, claims)
	if err != nil {
		return nil, err
	}
	terminating, err := v.terminatingClaims(ctx, pod, func(claim *core.PersistentVolumeClaim) bool {
		return !slices.Contains(kube.ClaimNames(chosen), claim.Name)
	})
	if err == nil && len(terminating) > 0 {
		err = v.prompter.Confirm(ctx, terminatingQuestion(pod, terminating, "The PVC may hold the only copy of its files."))
	}
	return chosen, err
}

// terminatingClaims returns those of the pod's matching PVCs whose deletion its restart would complete.
func (v *Volumes) terminatingClaims(
	ctx context.Context, pod string, matches func(*core.PersistentVolumeClaim) bool,
) ([]*core.PersistentVolumeClaim, error) {
	claims, err := v.cluster.ClaimsOf(ctx, pod)
	if err != nil || !podstate.IsLive(v.cluster.Pod(pod)) {
		return nil, err
	}
	return lists.Filter(lists.Filter(claims, kube.IsTerminating), matches), nil
}

func terminatingQuestion(pod string, claims []*core.PersistentVolumeClaim, warning string) Question {
	names := kube.ClaimNames(claims)
	return Question{
		Action: "restart " + pod + ", which completes the deletion of its PVC " + strings.Join(names, ", "), Loss: "all data in that PVC",
		Warnings: []string{warning + " To keep the data, answer no, and set persistentVolumeReclaimPolicy: Retain on its PersistentVolume."},
		Name:     strings.Join(names, " "), Noun: "PVC",
	}
}

func (v *Volumes) chooseClaims(
	ctx context.Context, q Question, pod string, claims []*core.PersistentVolumeClaim,
) ([]*core.PersistentVolumeClaim, error) {
	others := lists.Filter(claims, func(claim *core.PersistentVolumeClaim) bool { return !v.holdsData(pod, claim) })
	if len(others) == 0 {
		return claims, v.prompter.Confirm(ctx, q)
	}
	warning := "The pod's spec does not show which of these PVCs hold etcd's data directory and WAL."
	if !v.mayHoldData(pod, others[0]) {
		warning = "The PVC " + strings.Join(kube.ClaimNames(others), ", ") + " holds none of etcd's data, but may tie " + pod + " to a lost node."
	}
	q.Loss = "all files in the PVCs that you name; the other members have no copy of files such as snapshots"
	q.Warnings = append(q.Warnings, warning+" To keep a PVC, leave out its name.")
	if err := v.prompter.show(q); err != nil {
		return nil, err
	}
	names, err := v.prompter.askWords(ctx, claimsPrompt)
	if err != nil {
		return nil, err
	}
	chosen := lists.Filter(claims, func(claim *core.PersistentVolumeClaim) bool { return slices.Contains(names, claim.Name) })
	if len(chosen) == 0 || len(chosen) != len(names) {
		return nil, ErrNotConfirmed
	}
	return chosen, nil
}
