// Package task implements the steps that replace, recover and restore share, and the command cancel. Each type has one job,
// and uses only those in the rows below its own:
//
//	Runner     takes a task through the pods, and finishes it
//	Canceller  gives a task up, and reports what it has done to the data
//	Volumes    inspects the members' volumes, and empties one without a quorum
//	Rollout    removes a task from the pod template, and knows when that is safe
//	Results    reads what a task's containers have printed
//	Waiter     waits for pods, and shows why
//	Prompter   asks the user
package task

import "github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"

// Runner checks that a task can run, follows it through the pods, and finishes it.
type Runner struct {
	cluster  *kube.Cluster
	prompter *Prompter
	volumes  *Volumes
	waiter   *Waiter
	rollout  *Rollout
}

// NewRunner returns a runner that records in volumes which of them its tasks have read.
func NewRunner(c *kube.Cluster, prompter *Prompter, volumes *Volumes) *Runner {
	return &Runner{cluster: c, prompter: prompter, volumes: volumes, waiter: NewWaiter(c), rollout: NewRollout(c)}
}
