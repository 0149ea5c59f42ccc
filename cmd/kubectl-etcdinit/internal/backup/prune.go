package backup

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

// pruneHorizon is longer than a restore takes.
const pruneHorizon = 24 * time.Hour

// retention has the values of --keep and --keep-for. It errs on the side of pruning: a value that
// cannot be read counts as the smallest one.
type retention struct {
	keep    int           // 0 if it is not set
	keepFor time.Duration // 0 if it is not set
}

// couldPrune reports whether a backup during a restore could delete the snapshot.
func (r retention) couldPrune(files output.Listing, snapshot output.SnapshotFile, now time.Time) bool {
	i := slices.Index(files.Snapshots, snapshot)
	if i < 0 || r == (retention{}) { // Other files are never pruned.
		return false
	}
	const savedMeanwhile = 2 // These are the current data before the restore, and the backup itself.
	isTooMany := len(files.Snapshots)-i+savedMeanwhile > r.keep
	isTooOld := now.Add(pruneHorizon).Sub(snapshot.Time) > r.keepFor
	return isTooMany && isTooOld
}

// PruneWarnings returns a warning if the CronJob could delete the snapshot. The plugin cannot suspend the
// CronJob, because that would change a field that Helm or a GitOps controller owns.
func PruneWarnings(ctx context.Context, c *kube.Cluster, b *podspec.BackupJob, files output.Listing, file output.SnapshotFile) []string {
	if isSuspended(b) || !readRetention(ctx, c, b).couldPrune(files, file, time.Now()) {
		return nil
	}
	return []string{"The next run of the CronJob " + b.CronJob.Name + " could prune this snapshot. To protect it, answer no, copy it to " +
		file.Name + ".keep in the same location, and restore that copy. You can also suspend the CronJob (with the chart, " +
		"backup.suspend=true)."}
}

func readRetention(ctx context.Context, c *kube.Cluster, b *podspec.BackupJob) (r retention) {
	if text := readJobSetting(ctx, c, b, "keep"); text != "" {
		keep, _ := strconv.Atoi(text)
		r.keep = max(keep, 1)
	}
	if text := readJobSetting(ctx, c, b, "keep-for"); text != "" {
		r.keepFor = max(parseDays(text), time.Nanosecond)
	}
	mayComeFromEnvFrom := len(b.Container().EnvFrom) > 0 && podspec.FindVariable(b.Container(), podspec.VariableOf("keep")) == nil
	if r == (retention{}) && mayComeFromEnvFrom {
		r.keep = 1
	}
	return r
}

// parseDays reads a duration that may begin with a number of days, such as 7d12h. An invalid part counts as 0.
func parseDays(text string) time.Duration {
	daysText, rest, hasDays := strings.Cut(text, "d")
	if !hasDays {
		daysText, rest = "0", text
	}
	days, _ := strconv.ParseUint(daysText, 10, 16)
	remainder, _ := time.ParseDuration(cmp.Or(rest, "0"))
	return time.Duration(days)*24*time.Hour + remainder
}
