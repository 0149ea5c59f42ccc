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

// preparedness is what status has found out about the backups, and about the procedures that may be needed later.
type preparedness struct {
	lastSnapshot string // a sentence, or ""
	differingPod string // according to the latest backup, or ""
	warnings     []string
}

func checkPreparedness(ctx context.Context, c *kube.Cluster) preparedness {
	var p preparedness
	var mayListCronJobs bool
	if p.warnings, mayListCronJobs = recoveryWarnings(ctx, c); mayListCronJobs {
		p.checkBackups(ctx, c)
	}
	if shared := task.SharedNodeWarning(c.Pods, c.CommandLine); shared != "" && c.MostPodsReady() {
		p.warnings = append(p.warnings, shared)
	}
	return p
}

func (p *preparedness) show(user *console.Console) {
	if p.lastSnapshot != "" {
		user.Say("\n%s", p.lastSnapshot)
	}
	if len(p.warnings) > 0 {
		user.Say("")
	}
	for _, warning := range p.warnings {
		user.Warn("%s", warning)
	}
}

// recoveryWarnings returns what would keep replace, recover or restore from working.
func recoveryWarnings(ctx context.Context, c *kube.Cluster) (warnings []string, mayListCronJobs bool) {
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
	return warnings, !slices.Contains(missing, string(kube.ListCronJobsPermission))
}

// checkBackups adds the result of the latest backup, and what would keep restore from reading the snapshots.
func (p *preparedness) checkBackups(ctx context.Context, c *kube.Cluster) {
	warn := func(warnings ...string) { p.warnings = append(p.warnings, warnings...) }
	b, err := backup.Find(ctx, c, "" /* name */)
	if missing, isMissing := errors.AsType[*backup.NoCronJobError](err); isMissing {
		warn("There is no backup CronJob named " + missing.Name + ", which restore needs. " + console.Capitalize(missing.Hint) + ".")
		return
	}
	if err != nil {
		warn("Cannot check the backups: " + console.FirstLine(err) + ".")
		return
	}
	failure := backup.LatestFailure(ctx, c, b)
	p.lastSnapshot, p.differingPod = backup.LastSnapshot(c, b, failure), failure.DifferingPod(c.Pods)
	warn(backup.HealthWarnings(ctx, c, b, failure)...)
	warn(podspec.SnapshotOwnerWarnings(&c.Set.Spec.Template.Spec, c.Starter, b)...)
	err = backup.CheckSharedClaims(ctx, c, b)
	if refusal, isRefusal := errors.AsType[*backup.SharedClaimError](err); isRefusal {
		warn("restore would refuse, because " + refusal.Cause + ". " + console.Capitalize(backup.SharedClaimHint) + ".")
	} else if err != nil {
		warn("Cannot check the backups' volume: " + console.FirstLine(err) + ".")
	}
}
