package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"text/tabwriter"
	"time"
)

// restoredMeanwhileError means that the pods have completed an unfinished restore since the command last checked.
type restoredMeanwhileError struct{ newCluster string }

func (restoredMeanwhileError) Error() string { return "the restore has finished in the meantime" }

// memberData is a part of the output of etcdinit init.
type memberData struct {
	ClusterID string
	Restored  *origin // what the member's data was first created from; nil if it was not restored
}

// restore is the command restore.
func (c *cluster) restore(ctx context.Context) error {
	if err := c.checkCanRunTask(ctx, restoreContainer); err != nil {
		return err
	}
	facts := &restoreFacts{statefulSet: c.set.Name, unfinished: c.task(), commandLine: c.commandLine}
	var err error
	if facts.givenCluster, err = normalizeClusterID(c.options.clusterID); err != nil {
		return err
	}
	b, err := c.findBackupJob(ctx)
	if err != nil {
		return err
	}
	newCluster, err := c.restoredCluster(ctx, facts.unfinished)
	if err != nil {
		return err
	}
	if newCluster != "" {
		if name := c.options.argument; name != "" && !isSameSnapshot(name, facts.unfinished.snapshot) {
			return facts.otherSnapshotError()
		}
		c.user.say("The data has already been replaced. Finishing the restore.")
		return c.completeRestore(ctx, facts.unfinished, b, newCluster)
	}
	if facts.files, err = c.listSnapshots(ctx, b); err != nil {
		return err
	}
	if facts.snapshot, err = c.chooseSnapshot(ctx, facts.files, cmp.Or(c.options.argument, facts.unfinished.snapshot)); err != nil {
		return err
	}
	isContinued := facts.unfinished.snapshot == facts.snapshot.Path
	facts.skipHashCheck = c.options.skipHashCheck || isContinued && facts.unfinished.skipHashCheck
	if isRepeated, err := c.reportRecentRestore(ctx, facts.snapshot); isRepeated || err != nil {
		return err
	}
	if err := c.checkSnapshot(ctx, b, escapeDollars(facts.snapshot.Path), facts.skipHashCheck); err != nil {
		return fmt.Errorf("the check of the snapshot has failed: %w", err)
	}
	for {
		t, err := c.requestRestore(ctx, facts, b)
		if restored, isRestored := errors.AsType[restoredMeanwhileError](err); isRestored {
			if !facts.isConfirmed {
				return c.restore(ctx)
			}
			return c.completeRestore(ctx, facts.unfinished, b, restored.newCluster)
		}
		if err == nil {
			err = c.checkOnLastPod(ctx, t, facts.disks)
		}
		if err == nil {
			err = c.completeRestore(ctx, t, b, "" /* newCluster */)
		}
		if !errors.Is(err, errVolumesEmptied) {
			return err
		}
		// A restore in place may have become one to empty volumes.
		facts.unfinished, facts.isConfirmed = t, true
	}
}

// normalizeClusterID returns an ID as etcdinit prints it.
func normalizeClusterID(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	id, err := strconv.ParseUint(text, 16, 64)
	if err != nil || id == 0 {
		return "", fmt.Errorf("--cluster-id %q is not a cluster ID in hexadecimal", text)
	}
	return strconv.FormatUint(id, 16), nil
}

// isSameSnapshot compares two names or paths in the backup location.
func isSameSnapshot(a, b string) bool { return path.Base(a) == path.Base(b) }

// chooseSnapshot returns the named snapshot. Without a name, it asks for one.
func (c *cluster) chooseSnapshot(ctx context.Context, files listing, name string) (snapshotFile, error) {
	if len(files.all()) == 0 {
		return snapshotFile{}, errors.New("the backup location has no snapshots")
	}
	if name == "" {
		table := tabwriter.NewWriter(c.user.out, 0, 0, 2, ' ', 0)
		fmt.Fprintln(table, "NAME\tTIME")
		for _, file := range files.all() {
			fmt.Fprintf(table, "%s\t%s\n", oneLine(file.Name), file.Time.UTC().Format(time.RFC3339))
		}
		err := table.Flush()
		if err == nil {
			name, err = c.user.ask(ctx, "\nSnapshot to restore")
		}
		if err != nil {
			return snapshotFile{}, err
		}
	}
	return c.findSnapshot(files, name)
}

// reportRecentRestore recognises a command that repeats a restore which has just finished. Restoring
// again would discard the writes that were made since.
func (c *cluster) reportRecentRestore(ctx context.Context, snapshot snapshotFile) (isRepeated bool, err error) {
	recent := c.recentTask()
	if !isSameSnapshot(recent.snapshot, snapshot.Path) {
		return false, nil
	}
	newCluster, err := c.restoredCluster(ctx, recent)
	if newCluster == "" {
		return false, err
	}
	c.user.say("This snapshot was just restored, as the new cluster %s, so nothing was changed.", newCluster)
	c.user.say("Unless that restore reported an error, check your keys, and start the clients.")
	c.user.say("To restore the snapshot again, wait until all pods have restarted.")
	return true, nil
}

// requestRestore checks the volumes, asks the user, and puts the task into the StatefulSet.
func (c *cluster) requestRestore(ctx context.Context, f *restoreFacts, b *backupJob) (task, error) {
	err := c.refresh(ctx)
	if err == nil {
		f.disks, err = c.inspectAll(ctx, c.pods)
	}
	if err == nil {
		err = c.checkNotRestored(ctx, f.unfinished)
	}
	if err == nil {
		f.disks, err = c.confirmTerminatingClaims(ctx, f.disks)
	}
	if err == nil {
		f.previous, err = c.previousTask(ctx)
	}
	if err != nil {
		return task{}, err
	}
	for i, d := range f.disks {
		if d.isUnread() && c.historyOf(d.pod).wasEmptied { // Its new volume is still being provisioned.
			f.disks[i] = disk{pod: d.pod, Kind: diskEmpty}
		}
	}
	if !f.unfinished.exists() && f.givenCluster == "" {
		f.runningCluster = c.runningClusterID(ctx, f.disks)
	}
	f.hasQuorum = c.mostPodsReady()
	f.now = time.Now()
	t, q, err := planRestore(f)
	if err != nil {
		return task{}, err
	}
	if err := c.checkSharedClaims(ctx, c.restoreAdditions(t, b).volumes, b.lastNode); err != nil {
		return task{}, err
	}
	if f.needsConfirmation(t, q) {
		q.warnings = slices.Concat(q.warnings, snapshotOwnerWarnings(&c.set.Spec.Template.Spec, c.starter, b),
			c.pruneWarnings(ctx, b, f.files, f.snapshot))
		if err := c.confirm(ctx, q); err != nil {
			return task{}, err
		}
	}
	if err := c.prepareForRestore(ctx, f, b); err != nil {
		return task{}, err
	}
	if t.oldCluster != "" && t.requestedAt != f.unfinished.requestedAt { // The request's hour begins after the answer.
		t.requestedAt = time.Now().UTC().Format(time.RFC3339)
	}
	return t, c.replaceTask(ctx, f.unfinished, c.restoreAdditions(t, b))
}

func (c *cluster) checkNotRestored(ctx context.Context, unfinished task) error {
	newCluster, err := c.restoredCluster(ctx, unfinished)
	if newCluster != "" {
		return restoredMeanwhileError{newCluster: newCluster}
	}
	return err
}

// prepareForRestore checks what has changed during the question, and saves the current data of a cluster that is serving.
func (c *cluster) prepareForRestore(ctx context.Context, f *restoreFacts, b *backupJob) error {
	if err := c.refresh(ctx); err != nil {
		return err
	}
	if err := c.checkNotRestored(ctx, f.unfinished); err != nil {
		return err
	}
	if !c.mostPodsReady() {
		return nil
	}
	if !f.hasQuorum {
		return withHints("the cluster has regained its quorum in the meantime, so the restore was not started",
			"if you still want to restore the snapshot, run the command again")
	}
	if c.allPodsReady() && !f.unfinished.exists() {
		if err := c.awaitAvailable(ctx); err != nil {
			return err
		}
	}
	c.user.say("Saving the current data.")
	if err := c.save(ctx, b, "--require-restorable=false"); err != nil && ctx.Err() == nil {
		if f.unfinished.exists() {
			return withHints("the writes that were made since this restore began cannot be saved, so it was not continued\n\n"+err.Error(),
				"fix the cause, and run the command again", "to give up, run "+c.commandLine("cancel"))
		}
		c.user.warn("The current data was not saved, but each volume keeps its old data: %v", err)
	}
	return c.refresh(ctx)
}
