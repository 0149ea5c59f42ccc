package status

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/backup"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/task"
)

func showWarnings(ctx context.Context, c *kube.Cluster) {
	warnings := recoveryWarnings(ctx, c)
	if shared := task.SharedNodeWarning(c.Pods, c.CommandLine); shared != "" && c.MostPodsReady() {
		warnings = append(warnings, shared)
	}
	if len(warnings) > 0 {
		c.User.Say("")
	}
	for _, warning := range warnings {
		c.User.Warn("%s", warning)
	}
}

// recoveryWarnings returns what would keep replace, recover or restore from working.
func recoveryWarnings(ctx context.Context, c *kube.Cluster) (warnings []string) {
	refusals := func(commands string, problems []string) {
		for _, problem := range problems {
			warnings = append(warnings, commands+" would refuse this StatefulSet. "+problem)
		}
	}
	refusals("replace, recover and restore", podspec.RestartProblems(c.Set))
	refusals("replace", c.Starter.EphemeralProblems())
	refusals("recover and restore", podspec.TaskProblems(c.Set, c.Kubectl))

	missing, err := c.MissingPermissions(ctx, kube.ReplacePermissions(), kube.ProcedurePermissions())
	if err != nil {
		warnings = append(warnings, console.Sentence(err))
	} else if len(missing) > 0 {
		warnings = append(warnings, "You lack permissions that replace, recover or restore needs: "+strings.Join(missing, ", ")+".")
	}
	if slices.Contains(missing, string(kube.ListCronJobsPermission)) {
		return warnings
	}
	return append(warnings, backupWarnings(ctx, c)...)
}

// backupWarnings returns what would keep restore from reading the snapshots.
func backupWarnings(ctx context.Context, c *kube.Cluster) []string {
	b, err := backup.Find(ctx, c, "" /* name */)
	if missing, isMissing := errors.AsType[*backup.NoCronJobError](err); isMissing {
		return []string{"There is no backup CronJob named " + missing.Name + ", which restore needs. " + console.Capitalize(missing.Hint) + "."}
	}
	if err != nil {
		return []string{"Cannot check the backups: " + console.FirstLine(err) + "."}
	}
	warnings := slices.Concat(backup.HealthWarnings(ctx, c, b), podspec.SnapshotOwnerWarnings(&c.Set.Spec.Template.Spec, c.Starter, b))
	err = backup.CheckSharedClaims(ctx, c, b)
	if refusal, isRefusal := errors.AsType[*backup.SharedClaimError](err); isRefusal {
		return append(warnings, "restore would refuse, because "+refusal.Cause+". "+console.Capitalize(backup.SharedClaimHint)+".")
	}
	if err != nil {
		return append(warnings, "Cannot check the backups' volume: "+console.FirstLine(err)+".")
	}
	return warnings
}
