package task

import (
	"context"
	"fmt"
	"slices"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// Removing a task from the template starts a rollout of the pods that have it. Kubernetes has two orders for that:
//
//   - Without the feature gate MaxUnavailableStatefulSet, as in 1.34, it restarts the pods from the last one down, and does
//     not wait for an earlier pod that is down. RolloutBlockers finds those.
//   - With that gate, as in 1.37, it restarts all pods at once that have not been ready for minReadySeconds. isMinReadyOver
//     rules that out.

// rollsOutTo reports whether removing the task makes Kubernetes restart a pod that is ready.
func (r *Runner) rollsOutTo(p *core.Pod) bool {
	isAutomatic := r.cluster.Set.Spec.UpdateStrategy.Type != apps.OnDeleteStatefulSetStrategyType
	return isAutomatic && r.cluster.Task().Exists() && podstate.IsReady(p) && podspec.TaskOf(&p.Spec).Exists()
}

// RolloutBlockers returns the pods that must become ready before the task is removed, or its rollout can stop the serving cluster.
func (r *Runner) RolloutBlockers() []*core.Pod {
	pods := r.cluster.Pods
	for i, p := range slices.Backward(pods) {
		if r.cluster.MostPodsReady() && r.rollsOutTo(p) {
			if down := lists.Filter(pods[:i], func(p *core.Pod) bool { return !podstate.IsReady(p) }); len(pods)-len(down)-1 <= len(pods)/2 {
				return down
			}
		}
	}
	return nil
}

// RepairAdvice returns how to make a pod ready while the others have a quorum.
func (r *Runner) RepairAdvice(d output.Disk) string {
	if d.IsEmpty() {
		return "run " + r.cluster.CommandLine("replace", d.Pod)
	}
	return "bring back " + d.Pod + " or, if its volume is damaged or lost, run " + r.cluster.CommandLine("replace", d.Pod)
}

// confirmRollout asks before a cancel whose rollout can stop the serving cluster.
func (r *Runner) confirmRollout(ctx context.Context, disks []output.Disk) error {
	blockers := r.RolloutBlockers()
	if len(blockers) == 0 {
		return nil
	}
	q := Question{Action: "cancel, although the rollout can stop the cluster", Loss: "no data, but the quorum while each serving pod restarts"}
	for _, p := range blockers {
		d, _ := output.FindDisk(disks, func(d output.Disk) bool { return d.Pod == p.Name })
		q.Warnings = append(q.Warnings, p.Name+" is not ready, and Kubernetes may restart the other pods without waiting for it. "+
			"To keep the quorum, answer no, and first "+r.RepairAdvice(d)+".")
	}
	return r.Confirm(ctx, q)
}

// isMinReadyOver reports whether all ready pods are available. If not, it reports the wait.
func (r *Runner) isMinReadyOver() bool {
	if int(r.cluster.Set.Status.AvailableReplicas) >= len(lists.Filter(r.cluster.Pods, podstate.IsReady)) {
		return true
	}
	r.user.ShowWait("minReadySeconds", func() string {
		return fmt.Sprintf("the pods must have been ready for %d seconds", r.cluster.Set.Spec.MinReadySeconds)
	})
	return false
}

// removeTask removes the task from the template, and says what follows.
func (r *Runner) removeTask(ctx context.Context, t podspec.Task) error {
	rollsOut := slices.ContainsFunc(r.cluster.Pods, r.rollsOutTo)
	if rollsOut && len(r.cluster.Pods) < smallestTolerantCluster {
		r.user.Say("With fewer than three members, the cluster stops serving once more while its pods restart.")
	}
	if err := r.cluster.ReplaceTask(ctx, t, podspec.Additions{}); err != nil {
		return err
	}
	keepsTask := func(p *core.Pod) bool { return podstate.IsReady(p) && podspec.TaskOf(&p.Spec).Exists() }
	var rollout string
	switch {
	case rollsOut:
		rollout = " Its pods now restart one at a time."
	case r.cluster.Set.Spec.UpdateStrategy.Type == apps.OnDeleteStatefulSetStrategyType && slices.ContainsFunc(r.cluster.Pods, keepsTask):
		rollout = " Its update strategy is OnDelete, so restart its pods one at a time."
	}
	r.user.Say("The StatefulSet is as it was.%s", rollout)
	r.user.Say("Do not run kubectl rollout undo, which would bring the request back.")
	return nil
}
