package task

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

// CheckCanRun makes the checks that precede restore and recover.
func (r *Runner) CheckCanRun(ctx context.Context, container string) error {
	if unfinished := r.cluster.Task(); unfinished.Exists() && unfinished.Container != container {
		return console.WithHints("the StatefulSet has an unfinished "+unfinished.Command()+". Nothing was changed",
			FinishOrCancelHints(r.cluster)...)
	}
	problems := slices.Concat(podspec.RestartProblems(r.cluster.Set), podspec.TaskProblems(r.cluster.Set, r.cluster.Kubectl))
	if err := UnsupportedError(r.cluster, podspec.Task{Container: container}.Command(), problems); err != nil {
		return err
	}
	if err := r.prompter.CheckCanConfirm(); err != nil {
		return err
	}
	return r.cluster.CheckPermissions(ctx, kube.ProcedurePermissions())
}

// UnsupportedError lists what the StatefulSet lacks. It returns nil if the list is empty.
func UnsupportedError(c *kube.Cluster, command string, problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	return fmt.Errorf("%s does not support the StatefulSet %s as it is. Nothing was changed\n\n  %s",
		command, c.Set.Name, strings.Join(problems, "\n  "))
}

// FinishOrCancelHints returns the two ways to end the StatefulSet's task.
func FinishOrCancelHints(c *kube.Cluster) []string {
	finish := c.CommandLine(c.Task().Command())
	return []string{"to finish it, run " + finish, "to give it up, run " + c.CommandLine("cancel")}
}
