package replace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/inspect"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// Under a CORRUPT alarm, replace first removes the pod's member and clears the alarm, and only then deletes the volume.
// Clearing the alarm earlier would serve the wrong data again. It cannot come later, because no member joins during an alarm.

var errAlarm = errors.New(inspect.AlarmSummary)

// checkIsSuspect fails unless the members' hashes allow the pod's replacement.
func (c *command) checkIsSuspect(pod string, alarm inspect.AlarmCheck) error {
	suspects, err := alarm.Suspects(c.cluster.Pods)
	switch {
	case slices.ContainsFunc(suspects, func(p *core.Pod) bool { return p.Name == pod }):
		return nil
	case (err == nil || errors.Is(err, inspect.ErrAllAgree)) && alarm.Report.MemberIn(c.cluster.Pod(pod)).Hash != "":
		return alarm.Refusal(c.cluster, "the data of "+pod+" agrees with the majority")
	}
	return alarm.Refusal(c.cluster, pod+" may have the right data")
}

// withAlarm adds the removal and its evidence to the question of a replacement.
func (plan *replacement) withAlarm(d output.Disk, isListed bool, alarm inspect.AlarmCheck) {
	q := &plan.question
	finding := d.Pod + " is no longer a member, and the remaining voters have the same data."
	q.Action = "clear the alarm CORRUPT, " + q.Action
	if isListed {
		finding = differenceFinding(d.Pod)
		q.Action = "remove the member of " + d.Pod + ", " + q.Action
	}
	plan.withDifference(d, finding+alarm.Report.Hashes())
}

// endAlarm removes the pod's member, and waits until the others serve again. confirmed is the evidence that the user has seen.
func (c *command) endAlarm(ctx context.Context, pod string, confirmed inspect.AlarmCheck) error {
	if err := c.cluster.Refresh(ctx); err != nil {
		return err
	}
	alarm := inspect.CheckAlarm(ctx, c.cluster, pod)
	if err := c.checkSameVerdict(pod, confirmed, alarm); err != nil {
		return console.WithHints("a second comparison of the members' data has not confirmed the first. Nothing was changed\n\n"+
			console.Sentence(err)+alarm.Report.Hashes(), "to compare the members again, run "+c.cluster.CommandLine("status"))
	}
	id := alarm.Report.MemberIn(c.cluster.Pod(pod)).ID
	if id == "" {
		c.user.Say("Clearing the alarm.")
	} else {
		c.user.Say("Removing the member of %s, and clearing the alarm.", pod)
	}
	// etcdinit compares the hashes again, and clears the alarm only if the remaining voters agree.
	err := c.removeMember(ctx, alarm.AskedIn, cmp.Or(id, pod), inspect.HashTimeout)
	if err == nil {
		_, err = c.awaitOthers(ctx, pod)
	}
	if err != nil {
		return console.WithHints(fmt.Sprintf("the repair has not finished, so the volume of %s is kept\n\n%v", pod, err),
			"to see how to continue, run "+c.cluster.CommandLine("status"))
	}
	return nil
}

// checkSameVerdict returns why the second comparison does not confirm the first, or nil.
func (c *command) checkSameVerdict(pod string, first, second inspect.AlarmCheck) error {
	suspects, err := second.Suspects(c.cluster.Pods)
	if err != nil {
		return err
	}
	p := c.cluster.Pod(pod)
	isSameMember := second.Report.ClusterID == first.Report.ClusterID && second.Report.MemberIn(p).ID == first.Report.MemberIn(p).ID
	if !isSameMember || second.Report.Hashes() != first.Report.Hashes() || !slices.Contains(suspects, p) {
		return errors.New("the members or their hashes have changed")
	}
	return nil
}

// awaitOthers is checkOthers for members whose alarm has just been cleared. Their readiness probes lag behind.
func (c *command) awaitOthers(ctx context.Context, pod string) (inspect.Report, error) {
	deadline := time.Now().Add(inspect.QuorumPatience)
	err := c.cluster.Poll(ctx, func() (bool, error) {
		c.user.ShowWait(ctx, "the readiness probes", func() string { return "too few of the other pods are ready" })
		return len(lists.Filter(c.cluster.PodsExcept(pod), podstate.IsReady)) > len(c.cluster.Pods)/2 || time.Now().After(deadline), nil
	})
	if err != nil {
		return inspect.Report{}, err
	}
	return c.checkOthers(ctx, pod)
}
