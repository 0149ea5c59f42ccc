package recovery

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/backup"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
)

// compareAndSave saves the first snapshot of the new cluster, if there are backups. It fails instead if a snapshot of the old
// cluster has or may have writes that the recovered data lacks, as when the survivors were cut off before the others were lost.
func (c *command) compareAndSave(ctx context.Context, oldCluster string, recovered *output.Origin) error {
	const cannotCompare = "Cannot compare the recovered data with the snapshots, which may have later writes"
	b, err := backup.Find(ctx, c.cluster, c.options.CronJob)
	missing, isMissing := errors.AsType[*backup.NoCronJobError](err)
	if isMissing && missing.Candidate == "" {
		c.user.Warn("%s: %s. No snapshot of the new cluster is saved either.", cannotCompare, console.FirstLine(err))
		return nil
	}
	firstHint := "fix the cause, and run " + c.cluster.CommandLine("snapshot", "list")
	if isMissing {
		firstHint = "if the CronJob " + missing.Candidate + " belongs to this cluster, run " +
			c.cluster.CommandLine("snapshot", "list", "--cronjob", missing.Candidate) + "; otherwise there is nothing to compare with"
	}
	var files output.Listing
	if err == nil {
		files, err = backup.List(ctx, c.cluster, b)
	}
	highest, found := files.HighestRevision(oldCluster)
	switch {
	case err != nil:
		return console.WithHints(
			"cannot compare the recovered data with the snapshots, which may have later writes\n\n  "+console.FirstLine(err)+
				"\n\nNo new snapshot was saved. Keep the clients stopped.",
			firstHint,
			fmt.Sprintf("if a snapshot of cluster %s is above revision %d, run %s",
				oldCluster, recovered.Revision, c.cluster.CommandLine("restore")),
			"if none is, or if the snapshots are permanently lost, run "+c.cluster.CommandLine("snapshot", "save")+" before any client starts")
	case len(files.OtherFiles) > 0 && !found:
		c.user.Warn("%s: the names of the files in the backup location do not show their revisions.", cannotCompare)
	case !found:
		c.user.Say("There is no snapshot of the old cluster to compare the recovered data with.")
	case highest.Revision > recovered.Revision:
		revisions := fmt.Sprintf("  recovered  revision %d\n  snapshot   revision %d", recovered.Revision, highest.Revision)
		return console.WithHints(
			"a snapshot has writes that the recovered data lacks\n\n"+revisions+"\n\nNo new snapshot was saved. Keep the clients stopped.",
			"if no client has written since the recovery, run "+c.cluster.CommandLine("restore", highest.Name))
	default:
		c.user.Say("No snapshot of the old cluster is newer: the highest has revision %d.", highest.Revision)
	}
	return backup.SaveNewCluster(ctx, c.cluster, b)
}
