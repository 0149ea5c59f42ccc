// Package status implements the command status. nextSteps chooses the command that it suggests.
package status

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/inspect"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// reasonCommitted is the reason with which etcdinit refuses to start a member that has committed to a restore or a recovery.
const reasonCommitted = "rebirth-unfinished"

// Run is the command status. It only reads, so it judges by the pods' statuses and logs, and inspects no volume.
func Run(ctx context.Context, c *kube.Cluster) error {
	c.User.Say("StatefulSet %s in the namespace %s, context %s\n", c.Set.Name, c.Set.Namespace, c.ContextName)
	table := tabwriter.NewWriter(c.User.Out, 0, 0, 2, ' ', 0)
	var pods []podFacts
	for _, p := range c.Pods {
		text := c.Describe(ctx, p)
		claims, _ := c.ClaimsOf(ctx, p.Name) // The rest is useful without access to PVCs.
		if i := slices.IndexFunc(claims, kube.IsTerminating); i >= 0 {
			text += " (its PVC " + claims[i].Name + " is deleted when the pod restarts)"
		}
		state := c.StateOf(ctx, p)
		if state == podstate.Unschedulable && len(claims) > 0 {
			text += "\n\t" + inspect.LocateVolumes(ctx, c, claims).Text
		}
		fmt.Fprintf(table, "%s\t%s\n", p.Name, text)
		pods = append(pods, podFacts{
			name: p.Name, state: state, needsCancel: podstate.NeedsCancel(p), hasCommitted: refusesAsCommitted(ctx, c, p),
			hasStartedEtcd: podstate.IsRunning(p, c.Starter.Etcd.Name),
		})
	}
	if err := table.Flush(); err != nil {
		return err
	}
	steps := strings.Join(nextSteps(c.Task(), pods, c.CommandLine), "\n")
	if !c.AllPodsReady() { // In an outage, nothing comes between the pods and the next command.
		c.User.Say("\n%s", steps)
		showWarnings(ctx, c)
		return nil
	}
	showWarnings(ctx, c)
	c.User.Say("\n%s", steps)
	return nil
}

func refusesAsCommitted(ctx context.Context, c *kube.Cluster, p *core.Pod) bool {
	if podstate.Failure(p) != output.StatusUnsafe {
		return false
	}
	o, _ := c.ReadRecentLog(ctx, p, c.Starter.Container.Name) // The pod's line shows a failed read.
	isReason := func(e output.Entry) bool { return e.Reason == reasonCommitted }
	return slices.ContainsFunc(o.Entries, isReason) || strings.Contains(o.Text, reasonCommitted)
}
