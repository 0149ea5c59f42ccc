package kube

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// quotaPatience is how long a job may wait for room in a ResourceQuota, which still counts the previous job for a moment.
const quotaPatience = 30 * time.Second

// CronJobs returns all CronJobs in the namespace.
func (c *Cluster) CronJobs(ctx context.Context) ([]batch.CronJob, error) {
	list, err := c.client.BatchV1().CronJobs(c.Set.Namespace).List(ctx, meta.ListOptions{})
	if err != nil {
		return nil, err
	}
	return list.Items, nil
}

// JobsOf returns those Jobs of the CronJob that Kubernetes has kept.
func (c *Cluster) JobsOf(ctx context.Context, cronJob *batch.CronJob) ([]batch.Job, error) {
	list, err := c.client.BatchV1().Jobs(c.Set.Namespace).List(ctx, meta.ListOptions{})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(list.Items, func(j batch.Job) bool { return !meta.IsControlledBy(&j, cronJob) }), nil
}

// ReadJobLog reads the end of a container's log in the Job's latest pod.
func (c *Cluster) ReadJobLog(ctx context.Context, job *batch.Job, container string) (output.Log, error) {
	list, err := c.podClient().List(ctx, meta.ListOptions{LabelSelector: meta.FormatLabelSelector(job.Spec.Selector)})
	if err != nil {
		return output.Log{}, err
	}
	if len(list.Items) == 0 {
		return output.Log{}, errors.New("the Job " + job.Name + " has no pod")
	}
	latest := slices.MaxFunc(list.Items, func(a, b core.Pod) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	return c.ReadRecentLog(ctx, &latest, container)
}

// ConfigMap returns a ConfigMap from which a job takes its settings.
func (c *Cluster) ConfigMap(ctx context.Context, name string) (*core.ConfigMap, error) {
	return c.client.CoreV1().ConfigMaps(c.Set.Namespace).Get(ctx, name, meta.GetOptions{})
}

// Secret returns a Secret from which a job takes its settings.
func (c *Cluster) Secret(ctx context.Context, name string) (*core.Secret, error) {
	return c.client.CoreV1().Secrets(c.Set.Namespace).Get(ctx, name, meta.GetOptions{})
}

// RunJob runs one of the CronJob's pods with other arguments. A failure of etcdinit is in the output's status.
func (c *Cluster) RunJob(ctx context.Context, j *podspec.Job, args ...string) (output.Log, error) {
	template := j.Template().DeepCopy()
	pod := &core.Pod{
		GenerateName: j.CronJob.Name + "-", Labels: template.Labels, Annotations: template.Annotations,
		// If the plugin is killed, the pod remains until the CronJob is deleted.
		OwnerReferences: []meta.OwnerReference{{APIVersion: "batch/v1", Kind: "CronJob", Name: j.CronJob.Name, UID: j.CronJob.UID}},
		Spec:            template.Spec,
	}
	pod.Spec.RestartPolicy = core.RestartPolicyNever
	container := &pod.Spec.Containers[j.Index]
	container.Command = j.Program
	container.Args = args
	created, err := c.createPod(ctx, pod)
	if err != nil {
		return output.Log{}, fmt.Errorf("cannot create a pod of the CronJob %s: %w", j.CronJob.Name, err)
	}
	// The backups may be on a network disk too.
	o, err := c.awaitExit(ctx, created, container.Name, time.Now().Add(podstate.DetachTime), false /* awaitsEtcd */)
	j.LastNode = o.Node
	if deleteErr := c.podClient().Delete(context.WithoutCancel(ctx), created.Name, meta.DeleteOptions{}); deleteErr != nil {
		c.User.Warn("cannot delete the pod %s: %v", created.Name, deleteErr)
	}
	if err != nil {
		return output.Log{}, fmt.Errorf("%s: %w", created.Name, err)
	}
	return o, nil
}

func (c *Cluster) createPod(ctx context.Context, pod *core.Pod) (created *core.Pod, err error) {
	deadline := time.Now().Add(quotaPatience)
	err = pollEverySecond(ctx, func() (bool, error) {
		created, err = c.podClient().Create(ctx, pod, meta.CreateOptions{FieldManager: fieldManager})
		if apierrors.IsForbidden(err) && strings.Contains(err.Error(), "exceeded quota") && time.Now().Before(deadline) {
			c.User.ShowWait(ctx, "the ResourceQuota", err.Error)
			return false, nil
		}
		return true, err
	})
	return created, err
}
