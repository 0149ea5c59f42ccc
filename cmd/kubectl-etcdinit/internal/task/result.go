package task

import (
	"cmp"
	"context"
	"fmt"
	"time"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// Results reads the outcome of a task from the pods' statuses and logs.
type Results struct{ cluster *kube.Cluster }

// NewResults returns the Results for a cluster.
func NewResults(c *kube.Cluster) *Results { return &Results{cluster: c} }

// ReadResult decodes what one of a task's containers has printed. It returns false if that container has not succeeded yet.
func (r *Results) ReadResult(ctx context.Context, p *core.Pod, container string, result any) (o output.Log, found bool, err error) {
	if !podstate.IsLive(p) || !podstate.HasSucceeded(p, container) {
		return output.Log{}, false, nil
	}
	o, err = r.cluster.ReadLog(ctx, p, container, kube.WholeLogLines)
	if err == nil {
		err = o.Decode(result)
	}
	if err != nil {
		return output.Log{}, false, console.WithHints(fmt.Sprintf("cannot read the result of %s: %v", p.Name, err),
			"run the command again", "if the log is lost, first delete the pod, but not its PVC")
	}
	return o, true, nil
}

// RestoredCluster returns the cluster that a restore has created, or "" if no pod reports one.
func (r *Results) RestoredCluster(ctx context.Context, t podspec.Task) (string, error) {
	if t.Container != podspec.RestoreContainer {
		return "", nil
	}
	var firstErr error
	for _, p := range r.cluster.Pods {
		var result output.MemberData
		_, _, err := r.ReadResult(ctx, p, podspec.RestoreContainer, &result)
		if t.HasRestored(result) {
			return result.ClusterID, nil
		}
		firstErr = cmp.Or(firstErr, err)
	}
	return "", firstErr
}

// RecoveryResult returns the data that the recovery has made, or nil if no pod shows any.
func (r *Results) RecoveryResult(ctx context.Context, t podspec.Task) (*output.MemberData, error) {
	if t.Container != podspec.RecoverContainer || t.OldCluster == "" {
		return nil, nil
	}
	var firstErr error
	for _, p := range r.cluster.Pods {
		var d output.Disk
		_, _, err := r.ReadResult(ctx, p, podspec.InspectContainer, &d)
		if d.IsRecoveredFrom(t.OldCluster) {
			return &output.MemberData{ClusterID: d.ClusterID, Restored: d.Record.Restored}, nil
		}
		firstErr = cmp.Or(firstErr, err)
	}
	return nil, firstErr
}

// RecentTask returns a task that pods have completed within the last hour, and that the StatefulSet no longer has.
// A command that is interrupted just after its last change leaves this state. It lasts until the rollout ends.
func (r *Results) RecentTask() podspec.Task {
	if r.cluster.Task().Exists() || !r.cluster.MostPodsReady() {
		return podspec.Task{}
	}
	for _, p := range lists.Filter(r.cluster.Pods, podstate.IsLive) {
		t := podspec.TaskOf(&p.Spec)
		if podstate.HasSucceeded(p, t.Container) && time.Since(podstate.LastRun(p, t.Container).FinishedAt.Time) < time.Hour {
			return t
		}
	}
	return podspec.Task{}
}
