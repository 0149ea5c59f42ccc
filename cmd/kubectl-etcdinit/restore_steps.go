package main

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strconv"
	"strings"

	core "k8s.io/api/core/v1"
)

// readyToRestore is the only phrase in etcdinit's log on which a step depends. A test in the main module reads it from here.
const readyToRestore = "ready to restore"

// checkOnLastPod lets the last pod read the snapshot with the members' own user, key and network. The others
// still serve, so a mistake causes no outage. Kubernetes restarts that pod first anyway.
func (c *cluster) checkOnLastPod(ctx context.Context, t task, disks []disk) error {
	last := c.pods[len(c.pods)-1]
	others := c.podsExcept(last.Name)
	servesOldCluster := func(p *core.Pod) bool { return isReady(p) && taskOf(&p.Spec) != t }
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
		o, _ := c.readRecentOutput(ctx, p, restoreContainer) // The progress line shows a failed read.
		return slices.ContainsFunc(o.entries, func(e logEntry) bool { return strings.Contains(e.Msg, readyToRestore) }), nil
	}})
}

// completeRestore restarts all pods that lack the task, and finishes. newCluster is "" unless a pod has already restored.
func (c *cluster) completeRestore(ctx context.Context, t task, b *backupJob, newCluster string) error {
	err := c.follow(ctx, stage{task: t, pods: c.pods, offersLostVolumes: newCluster == "", isDone: func(p *core.Pod) (bool, error) {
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
	if err := c.enableAuth(ctx); err != nil {
		return err
	}
	return c.finish(ctx, t, c.saveNewCluster(ctx, b))
}

// checkRestored returns the pod's new cluster, or "" while its task runs. It fails if the pod has kept other data.
// A member that has joined newCluster after the restore counts as restored.
func (c *cluster) checkRestored(ctx context.Context, t task, p *core.Pod, newCluster string) (string, error) {
	var result memberData
	o, found, err := c.readResult(ctx, p, restoreContainer, &result)
	if !found {
		return "", err
	}
	if t.hasRestored(result) || result.ClusterID == newCluster {
		return result.ClusterID, nil
	}
	evidence := append([]string{"Its data belongs to cluster " + result.ClusterID + "."}, o.warnings()...)
	return "", withHints(p.Name+" has not restored the snapshot\n\n"+strings.Join(evidence, "\n"),
		"if the request is more than an hour old, run this command again",
		"if only this pod has another cluster's data, run "+c.commandLine("replace", p.Name)+", and this command again",
		"otherwise run "+c.commandLine("cancel")+"; if that data is to be discarded, then restore with --cluster-id "+result.ClusterID)
}

// hasRestored reports whether a member's data comes from this restore, and not from an earlier one.
func (t task) hasRestored(result memberData) bool {
	from := result.Restored
	return from != nil && isSameSnapshot(from.Source, t.snapshot) && from.Rebirth.Of.ClusterID == t.oldCluster
}

// restoredCluster returns the cluster that a restore has created, or "" if no pod reports one.
func (c *cluster) restoredCluster(ctx context.Context, t task) (string, error) {
	if t.container != restoreContainer {
		return "", nil
	}
	var firstErr error
	for _, p := range c.pods {
		var result memberData
		_, _, err := c.readResult(ctx, p, restoreContainer, &result)
		if t.hasRestored(result) {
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
	if err := c.starter.checkEphemeralMounts(); err != nil {
		c.user.warn("Check that authentication is enabled. This command cannot, because %v.", err)
		return nil
	}
	o, err := c.runInPod(ctx, c.pods[0].Name, podCommand{args: []string{"auth", "enable"}, adjust: withSetting("timeout", "2m")})
	if err = cmp.Or(err, o.err()); err != nil {
		return withHints("the snapshot is restored, but root's password or authentication could not be checked\n\n"+err.Error(),
			"if the snapshot has an older root password, put that password in root's Secret", "fix the cause, and run the command again")
	}
	return nil
}
