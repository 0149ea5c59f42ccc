package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

// slowRun is longer than the backup of the largest database should take. A run that hangs is active for most of its hour.
const slowRun = 20 * time.Minute

// HealthWarnings returns the reasons why the backups would not help after the loss of all volumes.
func HealthWarnings(ctx context.Context, c *kube.Cluster, b *podspec.BackupJob) []string {
	warnings := []string{runWarning(c, b), keyWarning(ctx, c, b), allowEmptyWarning(ctx, c, b)}
	return slices.DeleteFunc(warnings, func(warning string) bool { return warning == "" })
}

func isSuspended(b *podspec.BackupJob) bool {
	return b.CronJob.Spec.Suspend != nil && *b.CronJob.Spec.Suspend
}

// runWarning returns "" unless the CronJob has stopped saving snapshots.
func runWarning(c *kube.Cluster, b *podspec.BackupJob) string {
	name, status := b.CronJob.Name, b.CronJob.Status
	lastSuccess := "No run has succeeded yet."
	if status.LastSuccessfulTime != nil {
		lastSuccess = "The last successful run was at " + status.LastSuccessfulTime.UTC().Format(time.RFC3339) + "."
	}
	advice := " To see the cause, run " + c.CommandLine("snapshot", "save") + "."
	switch {
	case isSuspended(b):
		return "The CronJob " + name + " is suspended, so it saves no snapshots. " + lastSuccess +
			" Resume it; with the chart, set backup.suspend=false."
	case status.LastScheduleTime == nil, status.LastSuccessfulTime != nil && !status.LastSuccessfulTime.Before(status.LastScheduleTime):
	case len(status.Active) == 0:
		return "The latest run of the CronJob " + name + " has failed. " + lastSuccess + advice
	case time.Since(status.LastScheduleTime.Time) > slowRun:
		return "The latest run of the CronJob " + name + " began at " + status.LastScheduleTime.UTC().Format(time.RFC3339) +
			", and has not finished. " + lastSuccess + advice
	}
	return ""
}

// keyWarning returns "" unless the CronJob encrypts and lacks the private key, which restore takes from it.
func keyWarning(ctx context.Context, c *kube.Cluster, b *podspec.BackupJob) string {
	imported := readEnvFrom(ctx, c, b.Container())
	setting := func(flag string) string {
		return cmp.Or(readJobSetting(ctx, c, b, flag), imported[podspec.VariableOf(flag)])
	}
	recipient := strings.TrimSpace(setting("age-recipient"))
	encrypts := recipient != "none" && (recipient != "" || setting("age-recipients-file") != "")
	if !encrypts || setting("age-identity-file") != "" {
		return ""
	}
	return "The CronJob " + b.CronJob.Name + " encrypts the snapshots, but has no private key, so restore could not read them. " +
		"Mount the key in the CronJob, and set ETCDINIT_AGE_IDENTITY_FILE to its path; with the chart, set backup.encryption.existingSecret."
}

// allowEmptyWarning returns "" unless a snapshot exists, and a setting for the first boot still lets an empty cluster start.
func allowEmptyWarning(ctx context.Context, c *kube.Cluster, b *podspec.BackupJob) string {
	if b.CronJob.Status.LastSuccessfulTime == nil {
		return ""
	}
	restore, err := readVariable(ctx, c, &c.Starter.Container, "restore-snapshot")
	allowEmpty, otherErr := readVariable(ctx, c, &c.Starter.Container, "restore-allow-empty")
	switch err = cmp.Or(err, otherErr); {
	case apierrors.IsForbidden(err), errors.Is(err, errUnreadSource): // No procedure needs to read ConfigMaps or Secrets.
		return ""
	case err != nil:
		return "Cannot check whether an empty cluster could start: " + console.FirstLine(err) + "."
	}
	isAllowed, _ := strconv.ParseBool(allowEmpty.value)
	if restore.value == "" {
		// An empty value turns the check for snapshots off. With a backup PVC, the chart sets manual:// unless backup.allowEmpty is set.
		isAllowed = restore.isSet || restore.configMap["backup-directory"] != ""
	}
	if !isAllowed || restore.value == "manual://" {
		return ""
	}
	return "A snapshot exists, but a setting for the first boot still lets an empty cluster start if all volumes are lost. " +
		"Remove it (with the chart, set backup.allowEmpty=false), or use manual:// as the members' restore setting."
}
