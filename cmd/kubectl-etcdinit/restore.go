package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	core "k8s.io/api/core/v1"
)

// readyToRestore is the only phrase in etcdinit's log that the plugin relies on. A test in the main module reads it from here.
const readyToRestore = "ready to restore"

// initResult is the output of etcdinit init, and the result of etcdinit rescue.
type initResult struct {
	ClusterID string
	Restored  *origin // what the member's data was first created from; nil if it was not restored
}

// restore is the command restore.
func (c *cluster) restore(ctx context.Context) error {
	if err := c.checkCanRunTask(ctx, restoreContainer); err != nil {
		return err
	}
	facts := &restoreFacts{unfinished: c.task(), commandLine: c.commandLine}
	facts.skipHashCheck = c.options.skipHashCheck || facts.unfinished.skipHashCheck
	var err error
	if facts.givenCluster, err = normalizeClusterID(c.options.clusterID); err != nil {
		return err
	}
	if name := c.options.argument; facts.unfinished.exists() && name != "" && !isSameSnapshot(name, facts.unfinished.snapshot) {
		return withHints("the StatefulSet has an unfinished restore of another snapshot, "+path.Base(facts.unfinished.snapshot),
			c.finishOrCancelHints()...)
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
		c.user.say("The data has already been replaced. Finishing the restore.")
		return c.completeRestore(ctx, facts.unfinished, b, newCluster)
	}
	if facts.files, err = c.listSnapshots(ctx, b); err != nil {
		return err
	}
	if facts.snapshot, err = c.chooseSnapshot(ctx, facts.files, cmp.Or(facts.unfinished.snapshot, c.options.argument)); err != nil {
		return err
	}
	if isRepeated, err := c.reportRecentRestore(ctx, facts.snapshot); isRepeated || err != nil {
		return err
	}
	t, err := c.requestRestore(ctx, facts, b)
	if err != nil {
		return err
	}
	if err := c.checkOnLastPod(ctx, t, facts.disks); err != nil {
		return err
	}
	return c.completeRestore(ctx, t, b, "" /* newCluster */)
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
	c.user.say("To restore it again, wait until all pods have restarted. Otherwise check your keys, and start the clients.")
	return true, nil
}

// requestRestore checks the snapshot and the volumes, asks the user, and puts the task into the StatefulSet.
func (c *cluster) requestRestore(ctx context.Context, f *restoreFacts, b *backupJob) (task, error) {
	if err := c.checkSnapshot(ctx, b, escapeDollars(f.snapshot.Path), f.skipHashCheck); err != nil {
		return task{}, fmt.Errorf("the snapshot did not pass its check: %w", err)
	}
	err := c.refresh(ctx)
	if err == nil {
		f.disks, err = c.inspectAll(ctx, c.pods)
	}
	if err == nil {
		f.disks, err = c.confirmTerminatingClaims(ctx, f.disks)
	}
	if err != nil {
		return task{}, err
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
	if err := c.checkSharedClaims(ctx, c.restoreAdditions(t, b).volumes); err != nil {
		return task{}, err
	}
	q.warnings = append(q.warnings, c.pruneWarnings(ctx, b, f.files, f.snapshot)...)
	if err := c.confirm(ctx, q); err != nil {
		return task{}, err
	}
	if err := c.prepareForRestore(ctx, f, b); err != nil {
		return task{}, err
	}
	if t.oldCluster != "" && t.requestedAt != f.unfinished.requestedAt { // The request's hour begins after the answer.
		t.requestedAt = time.Now().UTC().Format(time.RFC3339)
	}
	return t, c.replaceTask(ctx, f.unfinished, c.restoreAdditions(t, b))
}

// prepareForRestore saves the current data of a cluster that is serving.
func (c *cluster) prepareForRestore(ctx context.Context, f *restoreFacts, b *backupJob) error {
	if err := c.refresh(ctx); err != nil {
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
		c.user.warn("The current data was not saved, but each volume keeps its old data: %v", err)
	}
	return c.refresh(ctx)
}

// checkOnLastPod lets the last pod read the snapshot with the members' own user, key and network. The others
// still serve, so a mistake causes no outage. Kubernetes restarts that pod first anyway.
func (c *cluster) checkOnLastPod(ctx context.Context, t task, disks []disk) error {
	last := c.pods[len(c.pods)-1]
	others := c.podsExcept(last.Name)
	servesOldCluster := func(p *core.Pod) bool { return isReady(p) && !taskOf(&p.Spec).exists() }
	othersServe := len(others) > 0 && len(filter(others, servesOldCluster)) == len(others)
	// A member with an empty volume reads the snapshot only after one with data has restarted.
	if !othersServe || disks[len(disks)-1].isEmpty() {
		return nil
	}
	c.user.say("Checking the snapshot in %s while the other members serve.", last.Name)
	return c.follow(ctx, stage{task: t, pods: []*core.Pod{last}, isDone: func(p *core.Pod) (bool, error) {
		if !isRunning(p, restoreContainer) {
			newCluster, err := c.checkRestored(ctx, t, p, "" /* newCluster */)
			return newCluster != "", err
		}
		o, _ := c.readOutput(ctx, p, restoreContainer, recentLogLines) // The progress line shows a failed read.
		return slices.ContainsFunc(o.entries, func(e logEntry) bool { return strings.Contains(e.Msg, readyToRestore) }), nil
	}})
}

// completeRestore restarts all pods that lack the task, and finishes. newCluster is "" unless a pod has already restored.
func (c *cluster) completeRestore(ctx context.Context, t task, b *backupJob, newCluster string) error {
	err := c.follow(ctx, stage{task: t, pods: c.pods, isDone: func(p *core.Pod) (bool, error) {
		id, err := c.checkRestored(ctx, t, p, newCluster)
		newCluster = cmp.Or(id, newCluster)
		return id != "", err
	}})
	if err != nil {
		return err
	}
	c.user.say("Restored %s as the new cluster %s.", path.Base(t.snapshot), newCluster)
	if err := c.awaitReady(ctx, t); err != nil {
		return err
	}
	authErr := c.enableAuth(ctx)
	saveErr := c.saveNewCluster(ctx, b)
	return c.finish(ctx, t, errors.Join(authErr, saveErr))
}

// checkRestored returns the pod's new cluster, or "" while its task runs. It fails if the pod has kept other data.
// A member that has joined newCluster after the restore counts as restored.
func (c *cluster) checkRestored(ctx context.Context, t task, p *core.Pod, newCluster string) (string, error) {
	var result initResult
	o, found, err := c.readTaskResult(ctx, p, &result)
	if !found {
		return "", err
	}
	if t.hasRestored(result) || newCluster != "" && result.ClusterID == newCluster {
		return result.ClusterID, nil
	}
	evidence := append([]string{"Its data belongs to cluster " + result.ClusterID + "."}, o.warnings()...)
	return "", withHints(p.Name+" has not restored the snapshot\n\n"+strings.Join(evidence, "\n"),
		"run "+c.commandLine("cancel")+", and then "+c.commandLine("status"),
		"if the request is more than an hour old, run this command again",
		"if only this pod has another cluster's data, run "+c.commandLine("replace", p.Name)+", and this command again")
}

// hasRestored reports whether a member's data comes from this restore, and not from an earlier one.
func (t task) hasRestored(result initResult) bool {
	from := result.Restored
	return from != nil && isSameSnapshot(from.Source, t.snapshot) && from.Rebirth.Of.ClusterID == t.oldCluster
}

// restoredCluster returns the cluster that a restore has created, or "" if no pod reports one.
func (c *cluster) restoredCluster(ctx context.Context, t task) (string, error) {
	if t.container != restoreContainer {
		return "", nil
	}
	var firstErr error
	for _, p := range filter(c.pods, func(p *core.Pod) bool { return taskOf(&p.Spec).container == restoreContainer }) {
		var result initResult
		_, found, err := c.readTaskResult(ctx, p, &result)
		if found && t.hasRestored(result) {
			return result.ClusterID, nil
		}
		firstErr = cmp.Or(firstErr, err)
	}
	return "", firstErr
}

// enableAuth turns authentication on if the members are set to use it, because the snapshot may be older than that setting.
func (c *cluster) enableAuth(ctx context.Context) error {
	if isEnabled, _ := strconv.ParseBool(setting(&c.starter.container, "enable-auth")); !isEnabled {
		return nil
	}
	o, err := c.runInPod(ctx, c.pods[0].Name, withSetting("timeout", "2m"), "auth", "enable")
	if err = cmp.Or(err, o.err()); err != nil {
		return fmt.Errorf("the snapshot is restored, but authentication may be disabled: %w", err)
	}
	return nil
}
