package main

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
)

// quorumLimit is how long the members may take to form the quorum that a dry run has forecast.
const quorumLimit = 5 * time.Minute

// errEnoughDisks ends a dry run. etcdinit skips the rest of it as soon as it has seen enough disks for a quorum.
var errEnoughDisks = errors.New("enough members have their data for a quorum")

// surveyDisks restarts all pods for the dry run. It returns the best-informed survey, and the warnings in all logs.
// After an error, the task remains, so that replace can empty a volume that is lost or damaged.
func (c *cluster) surveyDisks(ctx context.Context, dryRun task, disks []disk) (best *survey, warnings []string, err error) {
	c.user.say("Restarting all pods for a dry run.")
	err = c.follow(ctx, stage{
		// A pod that is still waiting has used up some of its time limit.
		task: dryRun, pods: c.pods, mustRepeat: hasStartedTask, offersLostVolumes: true,
		isDone: func(p *core.Pod) (bool, error) {
			var answer rescueOutput
			o, found, err := c.readResult(ctx, p, recoverContainer, &answer)
			switch {
			case !found:
				return false, err
			case answer.Skipped != "" && answer.Remains.canRestart():
				best = &answer.Remains
				return false, errEnoughDisks
			case answer.Skipped != "":
				return false, c.dryRunSkippedError(ctx, p, answer.skipReason(), o.warnings(), disks)
			case best == nil || len(answer.Remains.Moved) > len(best.Moved):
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
	if errors.Is(err, errEnoughDisks) {
		err = nil
	}
	return best, warnings, err
}

func hasFinishedRescue(p *core.Pod) bool { return hasSucceeded(p, recoverContainer) }

// dryRunSkippedError explains why a pod has started without a result of the dry run.
func (c *cluster) dryRunSkippedError(ctx context.Context, p *core.Pod, why string, warnings []string, disks []disk) error {
	evidence := warnings
	for _, other := range filter(c.podsExcept(p.Name), func(p *core.Pod) bool { return !hasFinishedRescue(p) }) {
		evidence = append(evidence, other.Name+": "+c.describe(ctx, other))
	}
	cause := strings.TrimSpace("the dry run has no result on " + p.Name + ": " + why + "\n\n" + strings.Join(evidence, "\n"))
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
		return withHints(cause, c.stuckHints(unusable.pod)...)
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
		c.user.say("%s", strings.Join(slices.Concat(verdict, warnings), "\n"))
		if err := c.awaitQuorum(ctx, remains); err != nil {
			return task{}, err
		}
		c.user.say("The cluster has a quorum, so it needs no recovery.")
		return task{}, c.cancelTask(ctx, dryRun)
	}
	const check = "Answer no if a pod that should have data shows none. Stop all clients, and keep lost nodes powered off."
	err := c.confirm(ctx, question{
		action: "start a new cluster from the data of " + newest.Name, loss: verdict[0],
		warnings: slices.Concat(verdict[1:], warnings, []string{check}),
	})
	if errors.Is(err, errNotConfirmed) {
		return task{}, errors.Join(err, c.cancelTask(ctx, dryRun))
	}
	if err != nil {
		return task{}, err
	}
	t := recoveryOf(newest.logPosition)
	return t, c.replaceTask(ctx, dryRun, c.starter.recoverAdditions(t))
}

// awaitQuorum waits until the disks that the dry run has counted do form a quorum. If etcd cannot run on enough of them,
// the task remains, so that replace can empty such a volume.
func (c *cluster) awaitQuorum(ctx context.Context, remains *survey) error {
	deadline := time.Now().Add(quorumLimit)
	return c.poll(ctx, func() (bool, error) {
		if c.mostPodsReady() {
			return true, nil
		}
		counted := filter(c.pods, func(p *core.Pod) bool { return !remains.lacksData(p.Name) && !isUnschedulable(p) })
		failed := filter(counted, func(p *core.Pod) bool { return c.stateOf(ctx, p).hasFailed() })
		// A pod that the survey does not name may be empty, and then refuses to start only because of that.
		failedWithData := filter(failed, func(p *core.Pod) bool { return failure(p) != statusUnsafe })
		if len(failedWithData) > 0 && len(counted)-len(failed) <= len(c.pods)/2 {
			return false, c.podFailedError(ctx, failedWithData[0])
		}
		if time.Now().After(deadline) {
			return false, c.noQuorumError(ctx, counted)
		}
		for _, p := range filter(c.pods, func(p *core.Pod) bool { return !remains.lacksData(p.Name) && !isReady(p) }) {
			c.showWaitForPod(ctx, p)
		}
		return false, nil
	})
}

// noQuorumError reports pods that have their data, but are not ready. An etcd that takes long to crash ends up here.
func (c *cluster) noQuorumError(ctx context.Context, pods []*core.Pod) error {
	lines := []string{"enough members have their data, but they have not formed a quorum\n"}
	var suspect string
	for _, p := range pods {
		lines = append(lines, "  "+p.Name+": "+c.describe(ctx, p))
		if containerStatus(p, c.starter.etcd.Name).RestartCount > 0 {
			suspect = p.Name
		}
	}
	return withHints(strings.Join(lines, "\n"), c.stuckHints(suspect)...)
}
