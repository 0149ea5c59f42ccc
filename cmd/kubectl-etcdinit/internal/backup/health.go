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
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

// slowRun is longer than the backup of the largest database should take. A run that hangs is active for most of its hour.
const slowRun = 20 * time.Minute

// HealthWarnings returns the reasons why the backups would not help after the loss of all volumes. f may be nil.
func HealthWarnings(ctx context.Context, c *kube.Cluster, b *podspec.BackupJob, f *Failure) []string {
	warnings := []string{suspensionWarning(b), runWarning(c, b, f), keyWarning(ctx, c, b), allowEmptyWarning(ctx, c, b)}
	return slices.DeleteFunc(warnings, func(warning string) bool { return warning == "" })
}

func isSuspended(b *podspec.BackupJob) bool {
	return b.CronJob.Spec.Suspend != nil && *b.CronJob.Spec.Suspend
}

// LastSnapshot says when the CronJob has last saved a snapshot. It returns "" if a failed run may have saved a later one.
// f may be nil.
func LastSnapshot(c *kube.Cluster, b *podspec.BackupJob, f *Failure) string {
	saved := cmp.Or(b.CronJob.Status.LastSuccessfulTime, &meta.Time{}).Time
	switch {
	case f != nil && f.log.HasStoredSnapshot():
		saved = f.ended
	case f != nil, hasFailed(b):
		return ""
	case saved.IsZero(): // The location may still contain snapshots of snapshot save, or of an earlier installation.
		return "The CronJob " + b.CronJob.Name + " has not completed a run yet. To see which snapshots exist:\n  " +
			c.CommandLine("snapshot", "list")
	}
	age := duration.HumanDuration(max(time.Since(saved), 0))
	return "The CronJob " + b.CronJob.Name + " saved its last snapshot " + age + " ago, at " + formatTime(saved) + "."
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// awaitsSuccess reports whether the latest scheduled run has failed or is still active.
func awaitsSuccess(b *podspec.BackupJob) bool {
	status := b.CronJob.Status
	return status.LastScheduleTime != nil && (status.LastSuccessfulTime == nil || status.LastSuccessfulTime.Before(status.LastScheduleTime))
}

func hasFailed(b *podspec.BackupJob) bool {
	return awaitsSuccess(b) && len(b.CronJob.Status.Active) == 0
}

// suspensionWarning returns "" unless the CronJob is suspended.
func suspensionWarning(b *podspec.BackupJob) string {
	if !isSuspended(b) {
		return ""
	}
	return "The CronJob " + b.CronJob.Name + " is suspended, so it saves no snapshots. Resume it; with the chart, set backup.suspend=false."
}

// runWarning returns "" unless the CronJob's latest run has failed or hangs.
func runWarning(c *kube.Cluster, b *podspec.BackupJob, f *Failure) string {
	run, status := "The latest run of the CronJob "+b.CronJob.Name, b.CronJob.Status
	lastSuccess := "No run has succeeded yet."
	if status.LastSuccessfulTime != nil {
		lastSuccess = "The last successful run was at " + formatTime(status.LastSuccessfulTime.Time) + "."
	}
	advice := " To see the cause, run " + c.CommandLine("snapshot", "save") + "."
	switch {
	case awaitsSuccess(b) && len(status.Active) > 0 && time.Since(status.LastScheduleTime.Time) > slowRun:
		return run + " began at " + formatTime(status.LastScheduleTime.Time) + ", and has not finished. " + lastSuccess + advice
	case f != nil && f.log.Status != 0 && f.log.HasStoredSnapshot():
		return run + " saved a snapshot, but then failed: " + f.log.LastMessage() + "." + failureAdvice(c, f)
	case f != nil && f.log.Status != 0:
		return run + " has failed: " + f.log.LastMessage() + ". " + lastSuccess + failureAdvice(c, f)
	case f != nil, hasFailed(b):
		return run + " has failed. " + lastSuccess + advice
	}
	return ""
}

// failureAdvice follows the cause of a failed run. It returns "" if the run names a pod to replace.
func failureAdvice(c *kube.Cluster, f *Failure) string {
	save := c.CommandLine("snapshot", "save")
	_, differs := f.log.Difference()
	switch p := podNamedIn(f.log, c.Pods); {
	case f.DifferingPod(c.Pods) != "":
		return ""
	case p != nil:
		return " That may be outdated, because " + p.Name + " has restarted since. To compare the members again, run " + save + "."
	case differs:
		return " See " + output.CorruptionSection + "."
	}
	return " To try again and see the hints, run " + save + "."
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
