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
	var pods []podFacts
	for _, p := range c.pods {
		text := c.describe(ctx, p)
		claims, _ := c.claimsOf(ctx, p.Name) // The rest is useful without access to PVCs.
		if i := slices.IndexFunc(claims, isTerminating); i >= 0 {
			text += " (its PVC " + claims[i].Name + " is deleted when the pod restarts)"
		}
		state := c.stateOf(ctx, p)
		if state == podUnschedulable && len(claims) > 0 {
			text += "\n\t" + c.locateVolumes(ctx, claims).text
		}
		fmt.Fprintf(table, "%s\t%s\n", p.Name, text)
		pods = append(pods, podFacts{
			name: p.Name, state: state, needsCancel: needsCancel(p), hasCommitted: c.refusesAsCommitted(ctx, p),
			hasStartedEtcd: isRunning(p, c.starter.etcd.Name),
		})
	}
	if err := table.Flush(); err != nil {
		return err
	}
	steps := strings.Join(nextSteps(c.task(), pods, c.commandLine), "\n")
	if !c.allPodsReady() { // In an outage, nothing comes between the pods and the next command.
		c.user.say("\n%s", steps)
		c.showWarnings(ctx)
		return nil
	}
	c.showWarnings(ctx)
	c.user.say("\n%s", steps)
	return nil
}

func (c *cluster) showWarnings(ctx context.Context) {
	warnings := c.recoveryWarnings(ctx)
	if shared := sharedNodeWarning(c.pods, c.commandLine); shared != "" && c.mostPodsReady() {
		warnings = append(warnings, shared)
	}
	if len(warnings) > 0 {
		c.user.say("")
	}
	for _, warning := range warnings {
		c.user.warn("%s", warning)
	}
}

// podFacts are what the next step depends on.
type podFacts struct {
	name           string
	state          podState
	needsCancel    bool
	hasCommitted   bool // it refuses to start for that reason
	hasStartedEtcd bool // etcd's container is running
}

// nextSteps says which command to run next.
func nextSteps(t task, pods []podFacts, commandLine func(...string) string) []string {
	step := func(condition string, command ...string) string { return condition + ":\n  " + commandLine(command...) }
	unready := filter(pods, func(p podFacts) bool { return p.state != podReady })
	hasQuorum := len(pods)-len(unready) > len(pods)/2
	committed := filter(unready, func(p podFacts) bool { return p.hasCommitted })
	// In a rollout, one pod is missing for a moment.
	isRestarting := func(p podFacts) bool { return p.state.isRestarting() || p.state == podMissing && len(unready) == 1 }
	restarting := filter(unready, isRestarting)
	down := filter(unready, func(p podFacts) bool {
		onlyLacksQuorum := !hasQuorum && p.state == podWaiting && p.hasStartedEtcd
		return !isRestarting(p) && !onlyLacksQuorum
	})
	awaitsRestart := len(restarting) > 0 && (len(down) == 0 || !hasQuorum && len(pods)-len(down) > len(pods)/2)
	switch {
	case len(pods) == 0:
		return []string{"The StatefulSet has no replicas."}
	case t.exists():
		what := "A recovery"
		if t.container == restoreContainer {
			what = "A restore of " + path.Base(t.snapshot)
		}
		return []string{what + " is unfinished.", step("To finish it", t.command()), step("To give it up", "cancel")}
	case slices.ContainsFunc(pods, func(p podFacts) bool { return p.needsCancel }):
		return []string{step("Some pods still have a restore or a recovery that the StatefulSet no longer has. To restart them", "cancel")}
	case len(unready) == 0:
		return []string{step("All pods are ready. If the data is bad", "restore")}
	case awaitsRestart && restarting[0].state == podMissing:
		return []string{restarting[0].name + " does not exist, which lasts only a moment in a rollout. Otherwise run the command in its line."}
	case awaitsRestart:
		return []string{step(restarting[0].name+" is restarting. Check again in a minute", "status")}
	case hasQuorum && len(committed) > 0:
		return []string{step(committed[0].name+" has committed to a procedure that the other members have given up. To repair it",
			"replace", committed[0].name)}
	case hasQuorum:
		return []string{step("Most pods are ready. If the volume of "+down[0].name+" is empty, damaged or lost", "replace", down[0].name)}
	case len(committed) > 0:
		return []string{
			committed[0].name + " has committed to a restore or a recovery that did not finish.",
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
	o, _ := c.readRecentOutput(ctx, p, c.starter.container.Name) // The pod's line shows a failed read.
	isReason := func(e logEntry) bool { return e.Reason == reasonCommitted }
	return slices.ContainsFunc(o.entries, isReason) || strings.Contains(o.text, reasonCommitted)
}
