package main

import (
	"context"
	"errors"
	"slices"
	"strings"
)

// recoveryWarnings returns what would keep replace, recover or restore from working.
func (c *cluster) recoveryWarnings(ctx context.Context) (warnings []string) {
	refusals := func(commands string, problems []string) {
		for _, problem := range problems {
			warnings = append(warnings, commands+" would refuse this StatefulSet. "+problem)
		}
	}
	refusals("replace, recover and restore", c.restartProblems())
	refusals("replace", c.ephemeralProblems())
	refusals("recover and restore", c.taskProblems())

	missing, err := c.missingPermissions(ctx, replacePermissions(), procedurePermissions())
	if err != nil {
		warnings = append(warnings, sentence(err))
	} else if len(missing) > 0 {
		warnings = append(warnings, "You lack permissions that replace, recover or restore needs: "+strings.Join(missing, ", ")+".")
	}
	if slices.Contains(missing, string(listCronJobsPermission)) {
		return warnings
	}
	return append(warnings, c.backupWarnings(ctx)...)
}

// backupWarnings returns what would keep restore from reading the snapshots.
func (c *cluster) backupWarnings(ctx context.Context) []string {
	b, err := c.findBackupJob(ctx)
	if missing, isMissing := errors.AsType[*noCronJobError](err); isMissing {
		return []string{"There is no backup CronJob named " + missing.name + ", which restore needs. " + capitalize(missing.hint) + "."}
	}
	if err != nil {
		return []string{"Cannot check the backups: " + firstLine(err) + "."}
	}
	warnings := snapshotOwnerWarnings(&c.set.Spec.Template.Spec, c.starter, b)
	err = c.checkSharedClaims(ctx, c.restoreAdditions(task{container: restoreContainer}, b).volumes, "" /* jobNode */)
	if refusal, isRefusal := errors.AsType[*sharedClaimError](err); isRefusal {
		return append(warnings, "restore would refuse, because "+refusal.cause+". "+capitalize(sharedClaimHint)+".")
	}
	if err != nil {
		return append(warnings, "Cannot check the backups' volume: "+firstLine(err)+".")
	}
	return warnings
}

func sentence(err error) string { return capitalize(firstLine(err)) + "." }

func capitalize(text string) string { return strings.ToUpper(text[:1]) + text[1:] }
