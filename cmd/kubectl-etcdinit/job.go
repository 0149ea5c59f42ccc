package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// jobStartLimit is how long a job's pod may take to start.
	jobStartLimit = 5 * time.Minute
	// quotaPatience is how long a job may wait for room in a ResourceQuota, which still counts the previous job for a moment.
	quotaPatience = 30 * time.Second
	// clientLabel is on the chart's job pods, and names their StatefulSet. The chart shortens a long CronJob name.
	clientLabel = "etcdinit-client-of"
)

// job is a CronJob that runs etcdinit.
type job struct {
	cronJob *batch.CronJob
	index   int      // of etcdinit's container
	program []string // empty if etcdinit is the image's entrypoint
	args    []string // beginning with etcdinit's command
	// lastNode is where the latest of its pods has run, or "".
	lastNode string
}

// noCronJobError means that the CronJobs were listed, and that none belongs to the StatefulSet.
type noCronJobError struct {
	name, hint string
	candidate  string // another CronJob with the same command, or ""
}

func (e *noCronJobError) Error() string {
	return withHints("no CronJob was found with the name "+e.name, e.hint).Error()
}

func (j *job) template() *core.PodTemplateSpec { return &j.cronJob.Spec.JobTemplate.Spec.Template }

func (j *job) container() *core.Container { return &j.template().Spec.Containers[j.index] }

// findJob returns the StatefulSet's CronJob whose arguments begin with command. kind is the end of its usual name,
// and the chart's value that enables it.
func (c *cluster) findJob(ctx context.Context, kind string, command ...string) (*job, error) {
	list, err := c.client.BatchV1().CronJobs(c.set.Namespace).List(ctx, meta.ListOptions{})
	if err != nil {
		return nil, err
	}
	name := c.options.cronJob
	if name == "" {
		name = c.set.Name + "-" + kind
	}
	var labelled []*job
	var others []string
	for i := range list.Items {
		cronJob := &list.Items[i]
		j := asJob(cronJob, command)
		switch {
		case cronJob.Name == name && j == nil:
			return nil, fmt.Errorf("the arguments of the CronJob %s do not begin with %s", name, strings.Join(command, " "))
		case cronJob.Name == name:
			return j, nil
		case j != nil && c.options.cronJob == "" && j.template().Labels[clientLabel] == c.set.Name:
			labelled = append(labelled, j)
		}
		if j != nil && cmp.Or(j.template().Labels[clientLabel], c.set.Name) == c.set.Name {
			others = append(others, cronJob.Name)
		}
	}
	switch {
	case len(labelled) == 1:
		return labelled[0], nil
	case len(labelled) > 1:
		return nil, withHints("several CronJobs could be meant: "+strings.Join(others, ", "), "choose one with --cronjob NAME")
	case len(others) > 0:
		hint := "if " + others[0] + " belongs to this cluster, pass --cronjob " + others[0]
		return nil, &noCronJobError{name: name, hint: hint, candidate: others[0]}
	}
	return nil, &noCronJobError{name: name, hint: "add one; with the chart, set " + kind + ".enabled=true"}
}

// asJob returns nil unless one of the CronJob's containers has arguments that begin with command.
func asJob(cronJob *batch.CronJob, command []string) *job {
	for i := range cronJob.Spec.JobTemplate.Spec.Template.Spec.Containers {
		container := cronJob.Spec.JobTemplate.Spec.Template.Spec.Containers[i]
		container.Name = "etcdinit" // The CronJob's name or label has already identified it, whatever its image is called.
		program, first, rest := etcdinitCommand(&container)
		args := append([]string{first}, rest...)
		if len(args) >= len(command) && slices.Equal(args[:len(command)], command) {
			return &job{cronJob: cronJob, index: i, program: program, args: args}
		}
	}
	return nil
}

// runJob runs one of the CronJob's pods with other arguments. A failure of etcdinit is in the output's status.
func (c *cluster) runJob(ctx context.Context, j *job, args ...string) (output, error) {
	template := j.template().DeepCopy()
	pod := &core.Pod{ObjectMeta: meta.ObjectMeta{
		GenerateName: j.cronJob.Name + "-", Labels: template.Labels, Annotations: template.Annotations,
		// If the plugin is killed, the pod remains until the CronJob is deleted.
		OwnerReferences: []meta.OwnerReference{{APIVersion: "batch/v1", Kind: "CronJob", Name: j.cronJob.Name, UID: j.cronJob.UID}},
	}, Spec: template.Spec}
	pod.Spec.RestartPolicy = core.RestartPolicyNever
	container := &pod.Spec.Containers[j.index]
	container.Command = j.program
	container.Args = args
	created, err := c.createPod(ctx, pod)
	if err != nil {
		return output{}, fmt.Errorf("cannot create a pod of the CronJob %s: %w", j.cronJob.Name, err)
	}
	o, err := c.awaitExit(ctx, created, container.Name, time.Now().Add(jobStartLimit), false /* awaitsEtcd */)
	j.lastNode = o.node
	if deleteErr := c.podClient().Delete(context.WithoutCancel(ctx), created.Name, meta.DeleteOptions{}); deleteErr != nil {
		c.user.warn("cannot delete the pod %s: %v", created.Name, deleteErr)
	}
	if err != nil {
		return output{}, fmt.Errorf("%s: %w", created.Name, err)
	}
	return o, nil
}

func (c *cluster) createPod(ctx context.Context, pod *core.Pod) (created *core.Pod, err error) {
	deadline := time.Now().Add(quotaPatience)
	err = pollEverySecond(ctx, func() (bool, error) {
		created, err = c.podClient().Create(ctx, pod, meta.CreateOptions{FieldManager: fieldManager})
		if apierrors.IsForbidden(err) && strings.Contains(err.Error(), "exceeded quota") && time.Now().Before(deadline) {
			c.user.showWait("the ResourceQuota", err.Error)
			return false, nil
		}
		return true, err
	})
	return created, err
}

// showJob runs a job, and prints all of its output.
func (c *cluster) showJob(ctx context.Context, j *job, args ...string) error {
	o, err := c.runJob(ctx, j, slices.Concat(args, []string{"--log-format=console"})...)
	if err != nil {
		return err
	}
	c.user.printf("%s", o.text)
	return o.err()
}

// defrag is the command defrag.
func (c *cluster) defrag(ctx context.Context) error {
	if err := c.checkPermissions(ctx, jobPermissions()); err != nil {
		return err
	}
	j, err := c.findJob(ctx, "defrag", "defrag")
	if err != nil {
		return err
	}
	args := slices.Clone(j.args)
	if c.options.compact {
		args = append(args, "--compact")
	}
	return c.showJob(ctx, j, args...)
}
