package simulation

import (
	"fmt"

	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// RunBackup is one scheduled run of the backup CronJob. Its Job and its pod remain.
func (w *Cluster) RunBackup() {
	cronJob := &w.CronJobs[0]
	name := fmt.Sprint(cronJob.Name, "-", len(w.Jobs))
	labels := map[string]string{batch.JobNameLabel: name}
	spec := cronJob.Spec.JobTemplate.Spec.Template.Spec.DeepCopy()
	pod := w.runJobPod(&core.Pod{GenerateName: name + "-", Labels: labels, CreationTimestamp: meta.Now(), Spec: *spec})
	result := batch.JobFailed
	cronJob.Status.LastScheduleTime = new(meta.Now())
	if pod.Status.ContainerStatuses[0].State.Terminated.ExitCode == 0 {
		result = batch.JobComplete
		cronJob.Status.LastSuccessfulTime = new(meta.Now())
	}
	w.Jobs = append(w.Jobs, batch.Job{
		Name: name, CreationTimestamp: meta.Now(), OwnerReferences: []meta.OwnerReference{{UID: cronJob.UID, Controller: new(true)}},
		Spec:   batch.JobSpec{Selector: &meta.LabelSelector{MatchLabels: labels}},
		Status: batch.JobStatus{Conditions: []batch.JobCondition{{Type: result, Status: core.ConditionTrue, LastTransitionTime: meta.Now()}}},
	})
}
