// Package restore implements the command restore. planRestore chooses the form of the restore, and the question.
package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"text/tabwriter"
	"time"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/backup"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/inspect"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/task"
)

// restoredMeanwhileError means that the pods have completed an unfinished restore since the command last checked.
type restoredMeanwhileError struct{ newCluster string }

func (restoredMeanwhileError) Error() string { return "the restore has finished in the meantime" }

// Options are the argument and the flags of restore.
type Options struct {
	Snapshot, ClusterID, CronJob string
	SkipHashCheck, Yes           bool
}

// command is one run of restore.
type command struct {
	cluster *kube.Cluster
	user    *console.Console
	options Options

	prompter *task.Prompter
	volumes  *task.Volumes
	waiter   *task.Waiter
	results  *task.Results
	runner   *task.Runner
}

// Run is the command restore.
func Run(ctx context.Context, cluster *kube.Cluster, o Options) error {
	prompter := task.NewPrompter(cluster, o.Yes)
	volumes := task.NewVolumes(cluster, prompter)
	c := &command{
		cluster: cluster, user: cluster.User, options: o,
		prompter: prompter, volumes: volumes, waiter: task.NewWaiter(cluster), results: task.NewResults(cluster),
		runner: task.NewRunner(cluster, prompter, volumes),
	}
	return c.restore(ctx)
}

// restore begins a restore, or continues the unfinished one.
func (c *command) restore(ctx context.Context) error {
	if err := c.runner.CheckCanRun(ctx, podspec.RestoreContainer); err != nil {
		return err
	}
	facts := &restoreFacts{statefulSet: c.cluster.Set.Name, unfinished: c.cluster.Task(), commandLine: c.cluster.CommandLine}
	var err error
	if facts.givenCluster, err = normalizeClusterID(c.options.ClusterID); err != nil {
		return err
	}
	b, err := backup.Find(ctx, c.cluster, c.options.CronJob)
	if err != nil {
		return err
	}
	newCluster, err := c.results.RestoredCluster(ctx, facts.unfinished)
	if err != nil {
		return err
	}
	if newCluster != "" {
		if name := c.options.Snapshot; name != "" && !output.IsSameSnapshot(name, facts.unfinished.Snapshot) {
			return facts.otherSnapshotError()
		}
		c.user.Say("The data has already been replaced. Finishing the restore.")
		return c.completeRestore(ctx, facts.unfinished, b, newCluster)
	}
	backup.PreferMembersNode(c.cluster, b)
	if facts.files, err = backup.List(ctx, c.cluster, b); err != nil {
		return err
	}
	if facts.snapshot, err = c.chooseSnapshot(ctx, facts.files, cmp.Or(c.options.Snapshot, facts.unfinished.Snapshot)); err != nil {
		return err
	}
	isContinued := facts.unfinished.Snapshot == facts.snapshot.Path
	facts.skipHashCheck = c.options.SkipHashCheck || isContinued && facts.unfinished.SkipHashCheck
	if isRepeated, err := c.reportRecentRestore(ctx, facts.snapshot); isRepeated || err != nil {
		return err
	}
	if err := backup.Check(ctx, c.cluster, b, podspec.EscapeDollars(facts.snapshot.Path), facts.skipHashCheck); err != nil {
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
		if !errors.Is(err, task.ErrVolumesEmptied) {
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

// chooseSnapshot returns the named snapshot. Without a name, it asks for one.
func (c *command) chooseSnapshot(ctx context.Context, files output.Listing, name string) (output.SnapshotFile, error) {
	if len(files.All()) == 0 {
		return output.SnapshotFile{}, errors.New("the backup location has no snapshots")
	}
	if name == "" {
		table := tabwriter.NewWriter(c.user.Out, 0, 0, 2, ' ', 0)
		fmt.Fprintln(table, "NAME\tTIME")
		for _, file := range files.All() {
			fmt.Fprintf(table, "%s\t%s\n", console.OneLine(file.Name), file.Time.UTC().Format(time.RFC3339))
		}
		err := table.Flush()
		if err == nil {
			name, err = c.user.Ask(ctx, "\nSnapshot to restore")
		}
		if err != nil {
			return output.SnapshotFile{}, err
		}
	}
	return backup.FindSnapshot(c.cluster, files, name)
}

// reportRecentRestore recognises a command that repeats a restore which has just finished. Restoring
// again would discard the writes that were made since.
func (c *command) reportRecentRestore(ctx context.Context, snapshot output.SnapshotFile) (isRepeated bool, err error) {
	recent := c.results.RecentTask()
	if !output.IsSameSnapshot(recent.Snapshot, snapshot.Path) {
		return false, nil
	}
	newCluster, err := c.results.RestoredCluster(ctx, recent)
	if newCluster == "" {
		return false, err
	}
	c.user.Say("This snapshot was just restored, as the new cluster %s, so nothing was changed.", newCluster)
	c.user.Say("Unless that restore reported an error, check your keys, and start the clients.")
	c.user.Say("To restore the snapshot again, wait until all pods have restarted.")
	return true, nil
}

// requestRestore checks the volumes, asks the user, and puts the task into the StatefulSet.
func (c *command) requestRestore(ctx context.Context, f *restoreFacts, b *podspec.BackupJob) (podspec.Task, error) {
	err := c.waiter.AwaitProbes(ctx)
	if err == nil {
		f.disks, err = c.volumes.InspectAll(ctx, c.cluster.Pods)
	}
	if err == nil {
		err = c.checkNotRestored(ctx, f.unfinished)
	}
	if err == nil {
		f.disks, err = c.volumes.ConfirmTerminatingClaims(ctx, f.disks)
	}
	if err == nil {
		f.previous, err = c.cluster.PreviousTask(ctx)
	}
	if err != nil {
		return podspec.Task{}, err
	}
	for i, d := range f.disks {
		if d.IsUnread() && c.volumes.HasEmptied(d.Pod) { // Its new volume is unread until it has been provisioned.
			f.disks[i] = output.Disk{Pod: d.Pod, Kind: output.DiskEmpty}
		}
	}
	if !f.unfinished.Exists() && f.givenCluster == "" {
		f.runningCluster = inspect.RunningClusterID(ctx, c.cluster, f.disks)
	}
	f.hasQuorum = c.cluster.MostPodsReady()
	f.now = time.Now()
	t, q, err := planRestore(f)
	if err != nil {
		return podspec.Task{}, err
	}
	if err := backup.CheckSharedClaims(ctx, c.cluster, b); err != nil {
		return podspec.Task{}, err
	}
	if f.needsConfirmation(t, q) {
		q.Warnings = slices.Concat(q.Warnings, podspec.SnapshotOwnerWarnings(&c.cluster.Set.Spec.Template.Spec, c.cluster.Starter, b),
			backup.PruneWarnings(ctx, c.cluster, b, f.files, f.snapshot))
		if err := c.prompter.Confirm(ctx, q); err != nil {
			return podspec.Task{}, err
		}
	}
	if err := c.prepareForRestore(ctx, f, b); err != nil {
		return podspec.Task{}, err
	}
	// The request's hour begins after the answer. Its time also marks the copy of the current data as discarded.
	if t.OldCluster != "" && (t.RequestedAt != f.unfinished.RequestedAt || f.hasQuorum) {
		t.RequestedAt = time.Now().UTC().Format(time.RFC3339)
	}
	return t, c.cluster.ReplaceTask(ctx, f.unfinished, c.cluster.Starter.RestoreAdditions(t, b, c.cluster.Set.Spec.Template.Spec.Volumes))
}

func (c *command) checkNotRestored(ctx context.Context, unfinished podspec.Task) error {
	newCluster, err := c.results.RestoredCluster(ctx, unfinished)
	if newCluster != "" {
		return restoredMeanwhileError{newCluster: newCluster}
	}
	return err
}

// prepareForRestore checks what has changed during the question, and saves the current data of a cluster that is serving.
func (c *command) prepareForRestore(ctx context.Context, f *restoreFacts, b *podspec.BackupJob) error {
	if err := c.waiter.AwaitProbes(ctx); err != nil {
		return err
	}
	if err := c.checkNotRestored(ctx, f.unfinished); err != nil {
		return err
	}
	if !c.cluster.MostPodsReady() {
		return nil
	}
	if !f.hasQuorum {
		return console.WithHints("the cluster has regained its quorum in the meantime, so the restore was not started",
			"if you still want to restore the snapshot, run the command again")
	}
	if c.cluster.AllPodsReady() && !f.unfinished.Exists() {
		if err := c.waiter.AwaitAvailable(ctx); err != nil {
			return err
		}
	}
	c.user.Say("Saving the current data.")
	err := backup.Save(ctx, c.cluster, b, "--require-restorable=false")
	if _, isSaved := errors.AsType[backup.DifferenceError](err); err != nil && !isSaved && ctx.Err() == nil {
		if f.unfinished.Exists() {
			return console.WithHints("the writes that were made since this restore began cannot be saved, so it was not continued\n\n"+err.Error(),
				"fix the cause, and run the command again", "to give up, run "+c.cluster.CommandLine("cancel"))
		}
		c.user.Warn("The current data was not saved, but each volume keeps its old data: %v", err)
	}
	return c.cluster.Refresh(ctx)
}
