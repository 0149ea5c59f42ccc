package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
)

// rescueOutput is the output of etcdinit rescue --rebirth --if-needed.
type rescueOutput struct {
	Remains survey
	Result  *initResult // nil unless this run has recovered the member
	Skipped string      // why the member starts as usual
}

// recoverQuorum is the command recover.
func (c *cluster) recoverQuorum(ctx context.Context) error {
	if err := c.checkCanRunTask(ctx, recoverContainer); err != nil {
		return err
	}
	if c.options.cronJob != "" { // A wrong name would otherwise show only after the recovery.
		if _, err := c.findBackupJob(ctx); err != nil {
			return err
		}
	}
	unfinished := c.task()
	result, err := c.recoveryResult(ctx, cmp.Or(unfinished, c.recentTask()))
	switch {
	case err != nil:
		return err
	case result != nil && !unfinished.exists():
		return c.reportRecentRecovery(ctx, result)
	case result != nil:
		c.user.say("The data has already been recovered. Finishing the recovery.")
		return c.completeRecovery(ctx, unfinished, result)
	case c.mostPodsReady():
		return c.recoverWithQuorum(ctx, unfinished)
	}
	disks, err := c.inspectAll(ctx, c.pods)
	if err == nil {
		disks, err = c.confirmTerminatingClaims(ctx, disks)
	}
	if err != nil {
		return err
	}
	confirmed, err := c.confirmRecovery(ctx, unfinished, disks)
	if err != nil || !confirmed.exists() {
		return err
	}
	if result, err = c.runRecovery(ctx, confirmed); err != nil {
		return err
	}
	return c.completeRecovery(ctx, confirmed, result)
}

// recoverWithQuorum ends a recovery, or refuses to begin one, while a cluster is serving and no pod reports a recovery.
func (c *cluster) recoverWithQuorum(ctx context.Context, unfinished task) error {
	if !unfinished.exists() {
		return withHints("most pods are ready, so the cluster has a quorum. Nothing was changed",
			"to see what to do instead, run "+c.commandLine("status"))
	}
	if unfinished.oldCluster != "" {
		report, err := c.askMembers(ctx, filter(c.pods, isReady)[0].Name)
		if err != nil {
			return withHints(err.Error(), c.finishOrCancelHints()...)
		}
		if report.ClusterID != unfinished.oldCluster { // The pods have restarted since the recovery, so its output is lost.
			return c.completeRecovery(ctx, unfinished, &initResult{ClusterID: report.ClusterID})
		}
	}
	c.user.say("The old cluster has regained its quorum, so it needs no recovery.")
	return c.cancel(ctx)
}

// confirmRecovery puts a confirmed recovery into the StatefulSet, and returns it. It returns no task if none is needed.
func (c *cluster) confirmRecovery(ctx context.Context, unfinished task, disks []disk) (task, error) {
	if unfinished.oldCluster != "" && c.mayHaveCommitted(ctx, unfinished, disks) {
		return unfinished, nil
	}
	if committed, found := findDisk(disks, func(d disk) bool { return d.commit.isRecovery() }); found {
		t := recoveryOf(committed.commit.Rebirth.Of)
		err := c.confirm(ctx, question{
			action: "finish the recovery of cluster " + t.oldCluster + ", to which " + committed.pod + " has committed",
			loss:   "writes that reached only the lost members", warnings: []string{"Stop all clients first."},
		})
		if err != nil {
			return task{}, err
		}
		return t, c.replaceTask(ctx, unfinished, c.starter.recoverAdditions(t))
	}
	if !slices.ContainsFunc(disks, func(d disk) bool { return !d.isEmpty() }) {
		return task{}, withHints("all volumes are empty, so there is nothing to recover. Nothing was changed",
			"check that the pods have the right PVCs", "if all data is lost, run "+c.commandLine("restore"))
	}
	dryRun := task{container: recoverContainer}
	if err := c.replaceTask(ctx, unfinished, c.starter.recoverAdditions(dryRun)); err != nil {
		return task{}, err
	}
	remains, warnings, err := c.surveyDisks(ctx, dryRun, disks)
	if err != nil {
		return task{}, err
	}
	return c.confirmSurvey(ctx, dryRun, remains, warnings)
}

// mayHaveCommitted reports whether a confirmed recovery may be too far along for another dry run. Otherwise
// the dry run is repeated, because the volumes may have changed since the confirmation.
func (c *cluster) mayHaveCommitted(ctx context.Context, t task, disks []disk) bool {
	return slices.ContainsFunc(disks, func(d disk) bool {
		if d.Kind == diskInUse {
			return c.runningClusterID(ctx, []disk{d}) != t.oldCluster
		}
		from := d.Record.Restored
		isRecovered := from.isRecovery() && from.Rebirth.Of.ClusterID == t.oldCluster
		return d.isUnread() || d.hasCommitted() || isRecovered
	})
}

// recoveryOf returns the task that recovers the log, or a newer one of the same cluster.
func recoveryOf(log logPosition) task {
	return task{container: recoverContainer, oldCluster: log.ClusterID, atLeast: fmt.Sprintf("%d/%d", log.Term, log.Index)}
}

// surveyDisks restarts all pods for the dry run. It returns the best-informed survey, and the warnings in all logs.
// After an error, the task remains, so that replace can empty a volume that is lost or damaged.
func (c *cluster) surveyDisks(ctx context.Context, dryRun task, disks []disk) (best *survey, warnings []string, err error) {
	c.user.say("Restarting all pods for a dry run.")
	err = c.follow(ctx, stage{
		task: dryRun, pods: c.pods, mustRepeat: hasFinishedTask,
		isDone: func(p *core.Pod) (bool, error) {
			var answer rescueOutput
			o, found, err := c.readTaskResult(ctx, p, &answer)
			if !found {
				return false, err
			}
			if answer.Skipped != "" {
				return false, c.dryRunSkippedError(ctx, p, answer.Skipped, o.warnings(), disks)
			}
			if best == nil || len(answer.Remains.Moved) > len(best.Moved) {
				best = &answer.Remains
			}
			for _, warning := range o.warnings() {
				if !slices.Contains(warnings, warning) {
					warnings = append(warnings, warning)
				}
			}
			return true, nil
		},
	})
	return best, warnings, err
}

func hasFinishedTask(p *core.Pod) bool { return hasSucceeded(p, taskOf(&p.Spec).container) }

// dryRunSkippedError explains why a pod has started without a result of the dry run.
func (c *cluster) dryRunSkippedError(ctx context.Context, p *core.Pod, why string, warnings []string, disks []disk) error {
	evidence := warnings
	for _, other := range filter(c.podsExcept(p.Name), func(p *core.Pod) bool { return !hasFinishedTask(p) }) {
		evidence = append(evidence, other.Name+": "+c.describe(ctx, other))
	}
	cause := strings.TrimSpace("the dry run has no result on " + p.Name + ": " + oneLine(why) + "\n\n" + strings.Join(evidence, "\n"))
	if committed, found := findDisk(disks, disk.hasCommitted); found {
		restore := []string{"restore"}
		if committed.commit != nil {
			restore = append(restore, path.Base(committed.commit.Source))
		}
		return withHints(cause,
			"if the cluster has served since "+committed.pod+" committed, run "+c.commandLine("replace", committed.pod)+", and this command again",
			"if it has had no quorum since then, run "+c.commandLine("cancel")+", and then "+c.commandLine(restore...))
	}
	if unusable, found := findDisk(disks, func(d disk) bool { return d.isUnread() || d.hasData() && !d.isIntact() }); found {
		return withHints(cause, c.stuckTaskHints(unusable.pod)...)
	}
	return withHints(cause, "run the command again, which also ends the recovery if the quorum is back",
		"to give up, run "+c.commandLine("cancel"))
}

// confirmSurvey shows the result of the dry run, and replaces the dry run with the recovery if the user agrees.
func (c *cluster) confirmSurvey(ctx context.Context, dryRun task, remains *survey, warnings []string) (task, error) {
	c.user.say("")
	if err := remains.printTable(c.user.out); err != nil {
		return task{}, err
	}
	verdict := remains.verdict()
	newest := remains.newest()
	if newest.ClusterID == "" {
		return task{}, withHints(strings.Join(slices.Concat(verdict, warnings), "\n"),
			"if a pod has another cluster's data, reattach its own volume, or run "+c.commandLine("replace", "POD")+", and this command again",
			"to give up, run "+c.commandLine("cancel"))
	}
	if remains.canRestart() {
		c.user.say("%s\nThe cluster needs no recovery.", strings.Join(slices.Concat(verdict, warnings), "\n"))
		return task{}, c.cancel(ctx)
	}
	const check = "Answer no if a pod that should have data shows none. Stop all clients, and keep lost nodes powered off."
	err := c.confirm(ctx, question{
		action: "start a new cluster from the data of " + newest.Name, loss: verdict[0],
		warnings: slices.Concat(verdict[1:], warnings, []string{check}),
	})
	if errors.Is(err, errNotConfirmed) {
		return task{}, errors.Join(err, c.cancel(ctx))
	}
	if err != nil {
		return task{}, err
	}
	t := recoveryOf(logPosition{ClusterID: newest.ClusterID, Term: newest.Term, Index: newest.Index})
	return t, c.replaceTask(ctx, dryRun, c.starter.recoverAdditions(t))
}

// runRecovery restarts all pods with the confirmed task, which none has completed yet.
func (c *cluster) runRecovery(ctx context.Context, t task) (result *initResult, err error) {
	var skipped []string
	err = c.follow(ctx, stage{
		task: t, pods: c.pods, mustRepeat: hasFinishedTask,
		isDone: func(p *core.Pod) (bool, error) {
			var answer rescueOutput
			_, found, err := c.readTaskResult(ctx, p, &answer)
			result = cmp.Or(result, answer.Result)
			if answer.Skipped != "" {
				skipped = append(skipped, p.Name+": "+oneLine(answer.Skipped))
			}
			return found, err
		},
	})
	if err == nil && result == nil {
		err = withHints("no pod reports a recovery\n\n  "+strings.Join(skipped, "\n  "),
			"run the command again", "to give up, run "+c.commandLine("cancel"))
	}
	return result, err
}

// recoveryResult returns what a pod has printed after the recovery, or nil if none has.
func (c *cluster) recoveryResult(ctx context.Context, t task) (*initResult, error) {
	if t.container != recoverContainer || t.oldCluster == "" {
		return nil, nil
	}
	var firstErr error
	for _, p := range filter(c.pods, func(p *core.Pod) bool { return taskOf(&p.Spec) == t }) {
		var answer rescueOutput
		_, _, err := c.readTaskResult(ctx, p, &answer)
		if answer.Result != nil {
			return answer.Result, nil
		}
		firstErr = cmp.Or(firstErr, err)
	}
	return nil, firstErr
}

// completeRecovery waits for the new cluster, saves a snapshot unless an old one is newer, and finishes.
func (c *cluster) completeRecovery(ctx context.Context, t task, result *initResult) error {
	c.user.say("Recovered cluster %s as the new cluster %s.", t.oldCluster, result.ClusterID)
	if err := c.awaitReady(ctx, t); err != nil {
		return err
	}
	b, problem := c.compareWithSnapshots(ctx, t.oldCluster, result.Restored)
	if problem == nil && b != nil {
		problem = c.saveNewCluster(ctx, b)
	}
	return c.finish(ctx, t, problem)
}

// reportRecentRecovery repeats the outcome of a recovery whose command was interrupted after its last change.
func (c *cluster) reportRecentRecovery(ctx context.Context, result *initResult) error {
	c.user.say("The quorum was just recovered, as the new cluster %s, so nothing was changed.", result.ClusterID)
	if _, err := c.compareWithSnapshots(ctx, c.recentTask().oldCluster, result.Restored); err != nil {
		return err
	}
	c.user.say("Check your keys, and start the clients.")
	return nil
}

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
	case recovered == nil:
		c.user.warn("%s: the pods have restarted, so the recovered revision is unknown. Check that the cluster has the last writes "+
			"before %s (revision %d).", cannotCompare, highest.Name, highest.Revision)
	case highest.Revision > recovered.Revision:
		return b, withHints(fmt.Sprintf("a snapshot has writes that the recovered data lacks\n\n  recovered  revision %d\n  snapshot   revision %d"+
			"\n\nNo new snapshot was saved. Keep the clients stopped.", recovered.Revision, highest.Revision),
			"if no client has written since the recovery, run "+c.commandLine("restore", highest.Name))
	default:
		c.user.say("The recovered data has revision %d. No snapshot of the old cluster is newer: the highest has revision %d.",
			recovered.Revision, highest.Revision)
	}
	return b, nil
}
