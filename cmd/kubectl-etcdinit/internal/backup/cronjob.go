// Package backup runs the pods of the backup and defrag CronJobs with other arguments. It implements the commands snapshot
// and defrag, and checks whether the members could restore from the backups.
package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

// ClientLabel is on the chart's job pods, and names their StatefulSet. The chart shortens a long CronJob name.
const ClientLabel = "etcdinit-client-of"

// NoCronJobError means that the CronJobs were listed, and that none belongs to the StatefulSet.
type NoCronJobError struct {
	Name, Hint string
	Candidate  string // another CronJob with the same command, or ""
}

func (e *NoCronJobError) Error() string {
	return console.WithHints("no CronJob was found with the name "+e.Name, e.Hint).Error()
}

// findJob returns the StatefulSet's CronJob whose arguments begin with command. givenName is the value of --cronjob.
// kind is the end of the usual name, and the chart's value that enables the CronJob.
func findJob(ctx context.Context, c *kube.Cluster, givenName, kind string, command ...string) (*podspec.Job, error) {
	cronJobs, err := c.CronJobs(ctx)
	if err != nil {
		return nil, err
	}
	name := cmp.Or(givenName, c.Set.Name+"-"+kind)
	var labelled []*podspec.Job
	var others []string
	for i := range cronJobs {
		cronJob := &cronJobs[i]
		j := podspec.AsJob(cronJob, command)
		switch {
		case cronJob.Name == name && j == nil:
			return nil, fmt.Errorf("the arguments of the CronJob %s do not begin with %s", name, strings.Join(command, " "))
		case cronJob.Name == name:
			return j, nil
		case j != nil && givenName == "" && j.Template().Labels[ClientLabel] == c.Set.Name:
			labelled = append(labelled, j)
		}
		if j != nil && cmp.Or(j.Template().Labels[ClientLabel], c.Set.Name) == c.Set.Name {
			others = append(others, cronJob.Name)
		}
	}
	switch {
	case len(labelled) == 1:
		return labelled[0], nil
	case len(labelled) > 1:
		return nil, console.WithHints("several CronJobs could be meant: "+strings.Join(others, ", "), "choose one with --cronjob NAME")
	case len(others) > 0:
		hint := "if " + others[0] + " belongs to this cluster, pass --cronjob " + others[0]
		return nil, &NoCronJobError{Name: name, Hint: hint, Candidate: others[0]}
	}
	return nil, &NoCronJobError{Name: name, Hint: "add one; with the chart, set " + kind + ".enabled=true"}
}

// showJob runs a job, and prints all of its output.
func showJob(ctx context.Context, c *kube.Cluster, j *podspec.Job, args ...string) error {
	o, err := runAndShow(ctx, c, j, args...)
	return cmp.Or(err, o.Err())
}

// runAndShow is like showJob, but a failure of etcdinit is in the output's status.
func runAndShow(ctx context.Context, c *kube.Cluster, j *podspec.Job, args ...string) (output.Log, error) {
	o, err := c.RunJob(ctx, j, slices.Concat(args, []string{"--log-format=console"})...)
	c.User.Printf("%s", o.Text)
	return o, err
}
