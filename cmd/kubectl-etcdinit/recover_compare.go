package main

import (
	"context"
	"errors"
	"fmt"
)

// compareAndSave saves the first snapshot of the new cluster, if there are backups. It fails instead if a snapshot of the old
// cluster has or may have writes that the recovered data lacks, as when the survivors were cut off before the others were lost.
func (c *cluster) compareAndSave(ctx context.Context, oldCluster string, recovered *origin) error {
	const cannotCompare = "Cannot compare the recovered data with the snapshots, which may have later writes"
	b, err := c.findBackupJob(ctx)
	missing, isMissing := errors.AsType[*noCronJobError](err)
	if isMissing && missing.candidate == "" {
		c.user.warn("%s: %s. No snapshot of the new cluster is saved either.", cannotCompare, firstLine(err))
		return nil
	}
	firstHint := "fix the cause, and run " + c.commandLine("snapshot", "list")
	if isMissing {
		firstHint = "if the CronJob " + missing.candidate + " belongs to this cluster, run " +
			c.commandLine("snapshot", "list", "--cronjob", missing.candidate) + "; otherwise there is nothing to compare with"
	}
	var files listing
	if err == nil {
		files, err = c.listSnapshots(ctx, b)
	}
	highest, found := files.highestRevision(oldCluster)
	switch {
	case err != nil:
		return withHints(
			"cannot compare the recovered data with the snapshots, which may have later writes\n\n  "+firstLine(err)+
				"\n\nNo new snapshot was saved. Keep the clients stopped.",
			firstHint,
			fmt.Sprintf("if a snapshot of cluster %s is above revision %d, run %s", oldCluster, recovered.Revision, c.commandLine("restore")),
			"if none is, or if the snapshots are permanently lost, run "+c.commandLine("snapshot", "save")+" before any client starts")
	case len(files.OtherFiles) > 0 && !found:
		c.user.warn("%s: the names of the files in the backup location do not show their revisions.", cannotCompare)
	case !found:
		c.user.say("There is no snapshot of the old cluster to compare the recovered data with.")
	case highest.Revision > recovered.Revision:
		revisions := fmt.Sprintf("  recovered  revision %d\n  snapshot   revision %d", recovered.Revision, highest.Revision)
		return withHints(
			"a snapshot has writes that the recovered data lacks\n\n"+revisions+"\n\nNo new snapshot was saved. Keep the clients stopped.",
			"if no client has written since the recovery, run "+c.commandLine("restore", highest.Name))
	default:
		c.user.say("No snapshot of the old cluster is newer: the highest has revision %d.", highest.Revision)
	}
	return c.saveNewCluster(ctx, b)
}
