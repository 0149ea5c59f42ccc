package status

import (
	"context"
	"errors"
	"slices"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/inspect"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// alarmSteps says how to end a CORRUPT alarm. It returns nil if there is none, and adds no container unless a member
// has reported one, or the logs show one.
func alarmSteps(ctx context.Context, c *kube.Cluster, isReported bool) []string {
	if !isReported && (c.MostPodsReady() || !inspect.MostPodsLogAlarm(ctx, c)) {
		return nil
	}
	alarm := inspect.CheckAlarm(ctx, c, "" /* except */)
	if !alarm.IsActive {
		if alarm.Report.ClusterID == "" {
			return nil
		}
		return []string{"etcd's alarm CORRUPT has just been cleared. Check again in a minute:\n  " + c.CommandLine("status")}
	}
	summary := inspect.AlarmSummary + "." + alarm.Report.Hashes()
	suspects, err := alarm.Suspects(c.Pods)
	switch {
	case errors.Is(err, inspect.ErrAllAgree):
		return []string{summary, "All voters have the same data now. To clear the alarm, see " + output.CorruptionSection + "."}
	case err != nil:
		lines := []string{
			summary, "It is unknown which member to replace: " + err.Error() + ".",
			"Bring back any member that is down, and see " + output.CorruptionSection + ".",
		}
		if alarm.Report.Hashes() == "" { // A comparison that has failed says nothing about the data.
			return append(lines, "To compare the members again:\n  "+c.CommandLine("status"))
		}
		return append(lines, "If the members' hashes show that no majority has the right data:\n  "+c.CommandLine("restore"))
	}
	pod := suspects[0]
	if alarm.Report.MemberIn(pod).ID != "" {
		return append([]string{summary}, differenceSteps(c, pod.Name)...)
	}
	finding := pod.Name + " is no longer a member, and the remaining voters agree."
	return []string{summary, finding + " To finish the repair:\n  " + c.CommandLine("replace", pod.Name)}
}

// differenceSteps says how to repair the only pod whose data differs.
func differenceSteps(c *kube.Cluster, pod string) []string {
	return []string{
		differenceFinding(pod),
		"First check your keys in another pod. If they are right, repair " + pod + ":\n  " + c.CommandLine("replace", pod),
	}
}

// backupDifferenceSteps is differenceSteps for the verdict of a backup. Another pod may have gone down since then,
// and the repair needs the other members.
func backupDifferenceSteps(c *kube.Cluster, pod string) []string {
	if !slices.ContainsFunc(c.PodsExcept(pod), func(p *core.Pod) bool { return !podstate.IsReady(p) }) {
		return differenceSteps(c, pod)
	}
	return []string{
		differenceFinding(pod),
		"If another pod's volume is lost, first see " + output.CorruptionSection + ".",
		"Otherwise bring back the other pods, and check your keys there. If they are right, repair " + pod + ":\n  " +
			c.CommandLine("replace", pod),
	}
}

func differenceFinding(pod string) string {
	return "The data of " + pod + " differs from that of a majority, which can be wrong too."
}
