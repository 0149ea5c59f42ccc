package main

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"text/tabwriter"

	core "k8s.io/api/core/v1"
)

// reasonCommitted is the reason with which etcdinit refuses to start a member that has committed to a restore or a recovery.
const reasonCommitted = "rebirth-unfinished"

// status is the command status. It only reads, so it judges by the pods' statuses and logs, and inspects no volume.
func (c *cluster) status(ctx context.Context) error {
	c.user.say("StatefulSet %s in the namespace %s, context %s\n", c.set.Name, c.set.Namespace, c.contextName)
	table := tabwriter.NewWriter(c.user.out, 0, 0, 2, ' ', 0)
	for _, p := range c.pods {
		text := c.describe(ctx, p)
		if claim, _ := c.terminatingClaim(ctx, p.Name); claim != "" { // The rest is useful without access to PVCs.
			text += " (its PVC " + claim + " is deleted when the pod restarts)"
		}
		fmt.Fprintf(table, "%s\t%s\n", p.Name, text)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	c.user.say("\n%s", strings.Join(c.nextSteps(ctx), "\n"))
	return nil
}

// nextSteps says which command to run next.
func (c *cluster) nextSteps(ctx context.Context) []string {
	step := func(condition string, command ...string) string {
		return condition + ":\n  " + c.commandLine(command...)
	}
	unready := filter(c.pods, func(p *core.Pod) bool { return !isReady(p) })
	committed := filter(unready, func(p *core.Pod) bool { return c.refusesAsCommitted(ctx, p) })
	switch t := c.task(); {
	case len(c.pods) == 0:
		return []string{"The StatefulSet has no replicas."}
	case t.exists():
		what := "A recovery"
		if t.container == restoreContainer {
			what = "A restore of " + path.Base(t.snapshot)
		}
		return []string{what + " is unfinished.", step("To finish it", t.command()), step("To give it up", "cancel")}
	case slices.ContainsFunc(c.pods, needsCancel):
		return []string{step("Some pods still have a restore or a recovery that the StatefulSet no longer has. To restart them", "cancel")}
	case len(unready) == 0:
		return []string{step("All pods are ready. If the data is bad", "restore")}
	case c.mostPodsReady() && len(committed) > 0:
		return []string{step(committed[0].Name+" has committed to a procedure that the other members have given up. To repair it",
			"replace", committed[0].Name)}
	case c.mostPodsReady():
		return []string{step("Most pods are ready. If the volume of "+unready[0].Name+" is empty, damaged or lost", "replace", unready[0].Name)}
	case len(committed) > 0:
		return []string{
			committed[0].Name + " has committed to a restore or a recovery that did not finish.",
			step("If it was a restore, and the cluster has had no quorum since then", "restore"), step("Otherwise", "recover"),
		}
	}
	return []string{
		"Too few pods are ready for a quorum. First bring back any member that is down but has its data.",
		step("If that is not enough, and at least one volume is intact", "recover"), step("If no volume is intact", "restore"),
	}
}

func (c *cluster) refusesAsCommitted(ctx context.Context, p *core.Pod) bool {
	if failure(p) != statusUnsafe {
		return false
	}
	o, _ := c.readOutput(ctx, p, c.starter.container.Name, recentLogLines) // The pod's line shows a failed read.
	isReason := func(e logEntry) bool { return e.Reason == reasonCommitted }
	return slices.ContainsFunc(o.entries, isReason) || strings.Contains(o.text, reasonCommitted)
}
