package backup

import (
	"context"
	"slices"
	"strings"
	"time"

	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// Failure is the backup CronJob's latest finished run, which has failed.
type Failure struct {
	began, ended time.Time
	log          output.Log // empty if it cannot be read
}

// LatestFailure returns nil if the latest run has succeeded, or if its Job cannot be read. No procedure needs that permission.
func LatestFailure(ctx context.Context, c *kube.Cluster, b *podspec.BackupJob) *Failure {
	jobs, _ := c.JobsOf(ctx, b.CronJob)
	var latest *batch.Job
	var ended time.Time
	for i := range jobs {
		if failed := failureTime(&jobs[i]); failed.After(ended) {
			latest, ended = &jobs[i], failed
		}
	}
	if success := b.CronJob.Status.LastSuccessfulTime; latest == nil || success != nil && success.After(ended) {
		return nil
	}
	log, _ := c.ReadJobLog(ctx, latest, b.Container().Name) // Without it, the warning says how to find the cause.
	return &Failure{began: latest.CreationTimestamp.Time, ended: ended, log: log}
}

// failureTime returns the zero time unless the Job has failed.
func failureTime(job *batch.Job) time.Time {
	for _, condition := range job.Status.Conditions {
		if condition.Type == batch.JobFailed && condition.Status == core.ConditionTrue {
			return condition.LastTransitionTime.Time
		}
	}
	return time.Time{}
}

// DifferingPod returns the pod whose data the run has found to differ from the majority's, or "". f may be nil.
// The verdict ends with that pod, because a replacement and a restore both create a new one.
func (f *Failure) DifferingPod(pods []*core.Pod) string {
	if f == nil {
		return ""
	}
	if p := podNamedIn(f.log, pods); p != nil && podstate.Exists(p) && p.CreationTimestamp.Time.Before(f.began) {
		return p.Name
	}
	return ""
}

// podNamedIn returns the pod of the member that differs according to a save's log, or nil.
func podNamedIn(log output.Log, pods []*core.Pod) *core.Pod {
	member, _ := log.Difference()
	firstLabel, _, _ := strings.Cut(member, ".")
	if i := slices.IndexFunc(pods, func(p *core.Pod) bool { return p.Name == firstLabel }); i >= 0 {
		return pods[i]
	}
	return nil
}
