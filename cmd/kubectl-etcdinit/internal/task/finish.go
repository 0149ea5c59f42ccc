package task

import (
	"context"
	"errors"
	"fmt"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// AwaitReady waits until all pods are ready after the task.
func (r *Runner) AwaitReady(ctx context.Context, t podspec.Task) error {
	return r.Follow(ctx, Stage{Task: t, Pods: r.cluster.Pods, IsDone: func(p *core.Pod) (bool, error) { return podstate.IsReady(p), nil }})
}

// AwaitAvailable waits until all pods have been ready for minReadySeconds. If the template changed earlier,
// Kubernetes could restart several of them at once.
func (r *Runner) AwaitAvailable(ctx context.Context) error {
	return r.cluster.Poll(ctx, func() (bool, error) {
		for _, p := range lists.Filter(r.cluster.Pods, func(p *core.Pod) bool { return !podstate.IsReady(p) }) {
			if err := r.KeepWaitingFor(ctx, p); err != nil {
				return false, err
			}
		}
		return r.cluster.AllPodsReady() && r.isMinReadyOver(), nil
	})
}

// isMinReadyOver reports whether all pods are available. If not, it reports the wait.
func (r *Runner) isMinReadyOver() bool {
	if int(r.cluster.Set.Status.AvailableReplicas) >= len(r.cluster.Pods) {
		return true
	}
	r.user.ShowWait("minReadySeconds", func() string {
		return fmt.Sprintf("all pods must have been ready for %d seconds", r.cluster.Set.Spec.MinReadySeconds)
	})
	return false
}

// Finish removes a task that all pods have completed. problem is what went wrong since then, or nil.
func (r *Runner) Finish(ctx context.Context, t podspec.Task, problem error) error {
	if err := r.AwaitAvailable(ctx); err != nil {
		return errors.Join(err, problem)
	}
	if err := r.cluster.ReleaseAll(ctx); err != nil { // An interrupted cancel may have held a pod that was not restarted since.
		return errors.Join(err, problem)
	}
	if err := r.cluster.ReplaceTask(ctx, t, podspec.Additions{}); err != nil {
		return errors.Join(err, problem)
	}
	r.reportRemoval()
	r.WarnOfSharedNode()
	if problem != nil {
		return problem
	}
	r.user.Say("Check your keys, and start the clients.")
	return nil
}

// reportRemoval says what happens after a task has left the template.
func (r *Runner) reportRemoval() {
	rollout := "Its pods now restart one at a time."
	if r.cluster.Set.Spec.UpdateStrategy.Type == apps.OnDeleteStatefulSetStrategyType {
		rollout = "Its update strategy is OnDelete, so restart its pods one at a time."
	}
	r.user.Say("The StatefulSet is as it was. %s", rollout)
	r.warnOfRolloutUndo()
}

func (r *Runner) warnOfRolloutUndo() {
	r.user.Say("Do not run kubectl rollout undo, which would bring the request back.")
}
