package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
)

// rescueOutput is the output of etcdinit rescue --rebirth --if-needed.
type rescueOutput struct {
	Remains survey
	Skipped string // why the member starts as usual
}

// skipReason leaves out the advice to restart the members, which the plugin does itself.
func (o rescueOutput) skipReason() string {
	return oneLine(strings.TrimSuffix(o.Skipped, ": restart all of them at the same time"))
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
	for {
		if err := c.recoverOnce(ctx); !errors.Is(err, errVolumesEmptied) {
			return err
		}
	}
}

// recoverOnce plans the recovery from the present state of the volumes, and carries it out.
func (c *cluster) recoverOnce(ctx context.Context) error {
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

// recoverWithQuorum ends a recovery, or refuses to begin one, while a cluster is serving whose data no recovery has made.
func (c *cluster) recoverWithQuorum(ctx context.Context, unfinished task) error {
	if !unfinished.exists() {
		return withHints("most pods are ready, so the cluster has a quorum. Nothing was changed",
			"to see what to do instead, run "+c.commandLine("status"))
	}
	report, err := c.askMembers(ctx, filter(c.pods, isReady)[0].Name)
	if err != nil {
		return withHints(err.Error(), c.finishOrCancelHints()...)
	}
	if err := c.cancelTask(ctx, unfinished); err != nil {
		return err
	}
	if unfinished.oldCluster == "" || unfinished.oldCluster == report.ClusterID {
		c.user.say("Cluster %s has a quorum, so it needs no recovery. Check that it has your keys.", report.ClusterID)
		return nil
	}
	return withHints("cluster "+report.ClusterID+" is running, but no pod shows that it was recovered from cluster "+unfinished.oldCluster,
		"if it has started empty or with old data, keep the clients stopped, and run "+c.commandLine("restore"))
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
			loss:   "writes that reached only the lost members",
			warnings: []string{
				"Stop all clients first.",
				"If the cluster has served since then, this recovery cannot finish. In that case, answer yes anyway, " +
					"wait until all pods have restarted, and press Ctrl-C. Then run " + c.commandLine("replace", committed.pod) +
					", and this command again.",
			},
		})
		if err != nil {
			return task{}, err
		}
		return t, c.replaceTask(ctx, unfinished, c.starter.recoverAdditions(t))
	}
	if allEmpty(disks) {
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
	showsCommit := func(d disk) bool {
		if d.Kind == diskInUse {
			return c.runningClusterID(ctx, []disk{d}) != t.oldCluster
		}
		return d.isUnread() || d.hasCommitted() || d.isRecoveredFrom(t.oldCluster)
	}
	if slices.ContainsFunc(disks, showsCommit) || c.refresh(ctx) != nil {
		return true
	}
	// The pods have gone on since their volumes were inspected, and one that is still running the task can commit at any moment.
	isUnderWay := func(p *core.Pod) bool { return taskOf(&p.Spec) == t && !hasInspected(p) && failure(p) == 0 }
	result, err := c.recoveryResult(ctx, t)
	return result != nil || err != nil || slices.ContainsFunc(c.pods, isUnderWay)
}

// recoveryOf returns the task that recovers the log, or a newer one of the same cluster.
func recoveryOf(log logPosition) task {
	return task{container: recoverContainer, oldCluster: log.ClusterID, atLeast: fmt.Sprintf("%d/%d", log.Term, log.Index)}
}

func hasInspected(p *core.Pod) bool { return hasSucceeded(p, inspectContainer) }

// runRecovery restarts all pods with the confirmed task, and returns the recovered data.
func (c *cluster) runRecovery(ctx context.Context, t task) (*memberData, error) {
	isDone := func(p *core.Pod) (bool, error) { return hasInspected(p), nil }
	mustRepeat := func(p *core.Pod) bool {
		// Until all pods have started, each is using up its time limit.
		allHaveStarted := len(filter(c.pods, hasStartedTask)) == len(c.pods)
		return hasInspected(p) || hasStartedTask(p) && !allHaveStarted
	}
	if err := c.follow(ctx, stage{task: t, pods: c.pods, mustRepeat: mustRepeat, offersLostVolumes: true, isDone: isDone}); err != nil {
		return nil, err
	}
	if result, err := c.recoveryResult(ctx, t); result != nil || err != nil {
		return result, err
	}
	lines := []string{"no pod was recovered\n"}
	for _, p := range c.pods {
		var answer rescueOutput
		if _, found, _ := c.readResult(ctx, p, recoverContainer, &answer); found {
			lines = append(lines, "  "+p.Name+": "+answer.skipReason())
		}
	}
	return nil, withHints(strings.Join(lines, "\n"), "run the command again", "to give up, run "+c.commandLine("cancel"))
}

// recoveryResult returns the data that the recovery has made, or nil if no pod shows any.
func (c *cluster) recoveryResult(ctx context.Context, t task) (*memberData, error) {
	if t.container != recoverContainer || t.oldCluster == "" {
		return nil, nil
	}
	var firstErr error
	for _, p := range c.pods {
		var d disk
		_, _, err := c.readResult(ctx, p, inspectContainer, &d)
		if d.isRecoveredFrom(t.oldCluster) {
			return &memberData{ClusterID: d.ClusterID, Restored: d.Record.Restored}, nil
		}
		firstErr = cmp.Or(firstErr, err)
	}
	return nil, firstErr
}

// completeRecovery waits for the new cluster, saves a snapshot unless an old one is newer, and finishes.
func (c *cluster) completeRecovery(ctx context.Context, t task, result *memberData) error {
	c.user.say("Recovered cluster %s as the new cluster %s.", t.oldCluster, result.ClusterID)
	c.user.say("The recovered data has revision %d.", result.Restored.Revision)
	if err := c.awaitReady(ctx, t); err != nil {
		return err
	}
	return c.finish(ctx, t, c.compareAndSave(ctx, t.oldCluster, result.Restored))
}

// reportRecentRecovery repeats the outcome of a recovery whose command was interrupted after its last change.
func (c *cluster) reportRecentRecovery(ctx context.Context, result *memberData) error {
	c.user.say("The quorum was just recovered, as the new cluster %s, so nothing was changed.", result.ClusterID)
	c.user.say("The recovered data has revision %d.", result.Restored.Revision)
	if err := c.compareAndSave(ctx, c.recentTask().oldCluster, result.Restored); err != nil {
		return err
	}
	c.user.say("Check your keys, and start the clients.")
	return nil
}
