package replace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/inspect"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/task"
)

// checkOthers fails unless etcd reports that the members have a quorum without the pod. Readiness is not enough,
// because a probe may lag, or may not need a quorum.
func (c *command) checkOthers(ctx context.Context, pod string) (inspect.Report, error) {
	deadline := time.Now().Add(inspect.QuorumPatience)
	for {
		if err := c.cluster.Refresh(ctx); err != nil {
			return inspect.Report{}, err
		}
		ready := lists.Filter(c.cluster.PodsExcept(pod), podstate.IsReady)
		if len(ready) == 0 {
			return inspect.Report{}, errors.New("no other pod is ready")
		}
		report, err := inspect.Members(ctx, c.cluster, ready[0].Name)
		if report.HasCorruptAlarm() { // The pod may have the only right copy.
			return inspect.Report{}, errAlarm
		}
		if err := c.checkNoOtherDiffers(pod, report); err != nil {
			return inspect.Report{}, err
		}
		if report.HasQuorumWithout([]*core.Pod{c.cluster.Pod(pod)}, len(ready)) {
			return report, nil
		}
		err = cmp.Or(err, report.UnhealthyError(c.cluster.Pod(pod)))
		if len(ready) <= (len(c.cluster.Pods)-1)/2 || time.Now().After(deadline) {
			return inspect.Report{}, err
		}
		c.user.Say("  waiting for the other members: %s", console.OneLine(err.Error()))
		select {
		case <-ctx.Done():
			return inspect.Report{}, ctx.Err()
		case <-time.After(inspect.RetryPause):
		}
	}
}

func (c *command) withoutQuorumError(ctx context.Context, pod string, cause error) error {
	if _, differs := errors.AsType[otherDiffersError](cause); differs {
		return cause
	}
	hints := []string{
		"bring back any member that is down but has its data",
		"if the quorum is permanently lost, first run " + c.cluster.CommandLine("recover") + ", or restore if no volume is intact",
	}
	others := c.cluster.PodsExcept(pod)
	restarting := lists.Filter(others, func(p *core.Pod) bool { return c.cluster.IsRestarting(ctx, p) })
	if len(restarting) > 0 && len(restarting)+len(lists.Filter(others, podstate.IsReady)) > len(c.cluster.Pods)/2 {
		hints = []string{restarting[0].Name + " is restarting, so wait for a minute, and run the command again"}
	}
	if errors.Is(cause, errAlarm) {
		hints = []string{"to see which member to replace, run " + c.cluster.CommandLine("status")}
	}
	text := fmt.Sprintf("%v\n\nThe volume of %s may hold the last copy of some writes. Nothing was changed.", cause, pod)
	return console.WithHints(text, hints...)
}

// checkNoRollout fails during the pause of a rollout, which could stop the next member while the pod has no data.
// A pod that is already down may be what blocks the rollout, and its replacement stops no member.
func (c *command) checkNoRollout(pod string) error {
	others := lists.Filter(podstate.Outdated(c.cluster.Set, c.cluster.Pods), func(name string) bool { return name != pod })
	if len(others) == 0 || !c.cluster.AllPodsReady() {
		return nil
	}
	return console.WithHints("a rollout has yet to restart "+strings.Join(others, ", ")+". Nothing was changed",
		"wait for it with "+c.cluster.RolloutCommand()+", and run the command again")
}

// deleteWithQuorum deletes the pod's PVCs and the pod, if the other members still have a quorum.
func (c *command) deleteWithQuorum(ctx context.Context, d output.Disk, plan replacement) error {
	markKey := podstate.MarkPrefix + rand.String(5)
	defer c.cluster.Unmark(ctx, d.Pod, markKey)
	if err := c.checkBeforeDeletion(ctx, d.Pod, markKey); err != nil {
		return err
	}
	if plan.mayBeUsable {
		if err := c.confirmDespiteOtherDeletion(ctx, d, plan, markKey); err != nil {
			return err
		}
	}
	if err := c.cluster.DeleteClaims(ctx, plan.claims); err != nil {
		return err
	}
	return c.cluster.DeletePod(ctx, c.cluster.Pod(d.Pod))
}

// checkBeforeDeletion marks the pod, and then fails unless the others keep a quorum, whatever other commands are about to delete.
func (c *command) checkBeforeDeletion(ctx context.Context, pod, markKey string) error {
	if err := c.cluster.Mark(ctx, pod, markKey); err != nil {
		return err
	}
	report, err := c.checkOthers(ctx, pod)
	if err != nil {
		return c.withoutQuorumError(ctx, pod, err)
	}
	if err := c.cluster.Refresh(ctx); err != nil {
		return err
	}
	return cmp.Or(c.checkNoRollout(pod), checkQuorumRemains(c.cluster.Pod(pod), markKey, c.cluster.Pods, report, time.Now()))
}

// confirmDespiteOtherDeletion asks again if another pod's volume is gone at its next restart, as after an interrupted replace.
// That member counts for the quorum now, but may not until this one has caught up. It does not refuse, because the other
// member cannot be replaced first if this one is down.
func (c *command) confirmDespiteOtherDeletion(ctx context.Context, d output.Disk, plan replacement, markKey string) error {
	for _, p := range c.cluster.PodsExcept(d.Pod) {
		claim, err := c.cluster.TerminatingClaim(ctx, p.Name)
		if err != nil {
			return err
		}
		if claim == "" {
			continue
		}
		q := task.LastCopyQuestion(d, plan.claims, "")
		q.Warnings = slices.Insert(q.Warnings, 0, "The PVC "+claim+" is already being deleted, so "+p.Name+" loses its data when it restarts. "+
			"If "+d.Pod+" is running or can be brought back, answer no, and first run "+c.cluster.CommandLine("replace", p.Name)+".")
		if err := c.prompter.Confirm(ctx, q); err != nil {
			return err
		}
		return c.checkBeforeDeletion(ctx, d.Pod, markKey)
	}
	return nil
}
