package main

import (
	"context"
	"fmt"
	"strings"
)

// compareWithSnapshots fails if a snapshot of the old cluster has writes that the recovered data lacks. That happens
// if the survivors were cut off before the others were lost. It also returns the backup job, or nil if there is none.
func (c *cluster) compareWithSnapshots(ctx context.Context, oldCluster string, recovered *origin) (*backupJob, error) {
	const cannotCompare = "Cannot compare the recovered data with the snapshots, which may have later writes"
	b, err := c.findBackupJob(ctx)
	if err != nil {
		cause, _, _ := strings.Cut(err.Error(), "\n")
		c.user.warn("%s: %s. No snapshot of the new cluster is saved either.", cannotCompare, cause)
		return nil, nil
	}
	files, err := c.listSnapshots(ctx, b)
	highest, found := files.highestRevision(oldCluster)
	switch {
	case err != nil:
		c.user.warn("%s: %v", cannotCompare, err)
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
		c.user.say("The recovered data has revision %d. No snapshot of the old cluster is newer: the highest has revision %d.",
			recovered.Revision, highest.Revision)
	}
	return b, nil
}
