package main

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
)

// surveyDisks restarts all pods for the dry run. It returns the best-informed survey, and the warnings in all logs.
// After an error, the task remains, so that replace can empty a volume that is lost or damaged.
func (c *cluster) surveyDisks(ctx context.Context, dryRun task, disks []disk) (best *survey, warnings []string, err error) {
	c.user.say("Restarting all pods for a dry run.")
	hasQuorum := false
	err = c.follow(ctx, stage{
		task: dryRun, pods: c.pods, mustRepeat: hasFinishedRescue,
		isDone: func(p *core.Pod) (bool, error) {
			if hasQuorum {
				return true, nil
			}
			var answer rescueOutput
			o, found, err := c.readResult(ctx, p, recoverContainer, &answer)
			if !found {
				return false, err
			}
			// etcdinit skips the rest of the dry run as soon as it has seen enough disks for a quorum.
			if hasQuorum = answer.Skipped != "" && answer.Remains.canRestart(); hasQuorum {
				best = nil
			} else if answer.Skipped != "" {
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

func hasFinishedRescue(p *core.Pod) bool { return hasSucceeded(p, recoverContainer) }

// dryRunSkippedError explains why a pod has started without a result of the dry run.
func (c *cluster) dryRunSkippedError(ctx context.Context, p *core.Pod, why string, warnings []string, disks []disk) error {
	evidence := warnings
	for _, other := range filter(c.podsExcept(p.Name), func(p *core.Pod) bool { return !hasFinishedRescue(p) }) {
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
