package main

import (
	"context"
	"errors"
	"fmt"
)

// compareWithSnapshots fails if a snapshot of the old cluster has writes that the recovered data lacks, as happens
// if the survivors were cut off before the others were lost, or if it cannot find out.
// It also returns the backup job, or nil if there is none.
func (c *cluster) compareWithSnapshots(ctx context.Context, oldCluster string, recovered *origin) (*backupJob, error) {
	const cannotCompare = "Cannot compare the recovered data with the snapshots, which may have later writes"
	b, err := c.findBackupJob(ctx)
	if _, hasNoBackups := errors.AsType[*noCronJobError](err); hasNoBackups {
		c.user.warn("%s: %s. No snapshot of the new cluster is saved either.", cannotCompare, firstLine(err))
		return nil, nil
	}
	var files listing
	if err == nil {
		files, err = c.listSnapshots(ctx, b)
	}
	highest, found := files.highestRevision(oldCluster)
	switch {
	case err != nil:
		return nil, withHints(
			"cannot compare the recovered data with the snapshots, which may have later writes\n\n  "+firstLine(err)+
				"\n\nNo new snapshot was saved. Keep the clients stopped.",
			"fix the cause, and run "+c.commandLine("snapshot", "list"),
			fmt.Sprintf("if a snapshot of cluster %s is above revision %d, run %s", oldCluster, recovered.Revision, c.commandLine("restore")),
			"if none is, or if the snapshots are permanently lost, run "+c.commandLine("snapshot", "save")+" before any client starts")
	case len(files.OtherFiles) > 0 && !found:
		c.user.warn("%s: the names of the files in the backup location do not show their revisions.", cannotCompare)
	case !found:
		c.user.say("There is no snapshot of the old cluster to compare the recovered data with.")
	case highest.Revision > recovered.Revision:
		revisions := fmt.Sprintf("  recovered  revision %d\n  snapshot   revision %d", recovered.Revision, highest.Revision)
		return b, withHints(
			"a snapshot has writes that the recovered data lacks\n\n"+revisions+"\n\nNo new snapshot was saved. Keep the clients stopped.",
			"if no client has written since the recovery, run "+c.commandLine("restore", highest.Name))
	default:
		c.user.say("No snapshot of the old cluster is newer: the highest has revision %d.", highest.Revision)
	}
	return b, nil
}
