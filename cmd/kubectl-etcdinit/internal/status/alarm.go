package status

import (
	"context"
	"errors"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/inspect"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
)

// alarmSteps says how to end a CORRUPT alarm. It returns nil if there is none, and adds no container unless the logs show one.
func alarmSteps(ctx context.Context, c *kube.Cluster) []string {
	if c.MostPodsReady() || !inspect.MostPodsLogAlarm(ctx, c) {
		return nil
	}
	alarm := inspect.CheckAlarm(ctx, c, "" /* except */)
	if !alarm.IsActive {
		if alarm.Report.ClusterID == "" {
			return nil
		}
		return []string{"etcd's alarm CORRUPT has just been cleared. Check again in a minute:\n  " + c.CommandLine("status")}
	}
	summary := inspect.AlarmSummary + "." + alarm.Hashes()
	suspects, err := alarm.Suspects(c.Pods)
	switch {
	case errors.Is(err, inspect.ErrAllAgree):
		return []string{summary, "All voters have the same data now. To clear the alarm, see " + inspect.AlarmSection + "."}
	case err != nil:
		lines := []string{
			summary, "It is unknown which member to replace: " + err.Error() + ".",
			"Bring back any member that is down, and see " + inspect.AlarmSection + ".",
		}
		if alarm.Hashes() == "" { // A comparison that has failed says nothing about the data.
			return append(lines, "To compare the members again:\n  "+c.CommandLine("status"))
		}
		return append(lines, "If the members' hashes show that no majority has the right data:\n  "+c.CommandLine("restore"))
	}
	pod := suspects[0]
	finding := "The data of " + pod.Name + " differs from that of a majority, which can be wrong too.\n" +
		"First check your keys in another pod. If they are right, repair " + pod.Name
	if alarm.Report.MemberIn(pod).ID == "" {
		finding = pod.Name + " is no longer a member, and the remaining voters agree. To finish the repair"
	}
	return []string{summary, finding + ":\n  " + c.CommandLine("replace", pod.Name)}
}
