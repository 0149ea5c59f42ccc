package replace

import (
	"slices"
	"strings"
	"time"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/inspect"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/task"
)

// replaceFacts are what replace knows before it asks, while the other members have a quorum.
type replaceFacts struct {
	pod    *core.Pod
	disk   output.Disk
	claims []*core.PersistentVolumeClaim
	report inspect.Report
}

// replacement is what replace does if the user agrees.
type replacement struct {
	question task.Question
	// claims are deleted. There are none if an interrupted run has done that, or if the volume is empty anyway.
	claims []*core.PersistentVolumeClaim
	// mayBeUsable is set if the volume could still help the cluster.
	mayBeUsable bool
}

// planReplacement chooses the question. Unless the others are known to have all of the volume's data, it asks for the PVC's name.
func planReplacement(f *replaceFacts) replacement {
	d, own := f.disk, f.report.MemberIn(f.pod)
	isBeingDeleted := slices.ContainsFunc(f.claims, kube.IsTerminating)
	isJoining := own.IsLearner() && (d.Kind == output.DiskInUse || d.Kind == output.DiskValid && d.MemberID == own.ID)
	hasOtherCluster := d.ClusterID != "" && d.ClusterID != f.report.ClusterID || own.Standing == "another cluster" ||
		d.IsUnread() && podstate.Failure(f.pod) == output.StatusForeign
	join := "join " + d.Pod + " to cluster " + f.report.ClusterID + " as a new member"
	if task.IsAlreadyEmpty(f.pod, d, f.claims) || isJoining && !isBeingDeleted {
		return replacement{question: task.Question{Action: join, Loss: "nothing"}}
	}
	q := task.LastCopyQuestion(d, f.claims, ", and "+join)
	switch {
	case hasOtherCluster:
		q.Warnings = append(q.Warnings, d.Pod+" has another cluster's data. Check that the other members run the cluster that you want to keep.")
	case d.HadFailedRequest:
		q.Warnings = append(q.Warnings, "It could have another cluster's data. To check that, answer no, and run the command again.")
	default:
		q = task.Question{
			Action:   "delete the PVC " + strings.Join(kube.ClaimNames(f.claims), ", ") + ", and " + join,
			Loss:     "the data in that PVC; the other members have a quorum, so they have all writes that their cluster has acknowledged",
			Warnings: []string{f.describeVolume() + "."},
		}
		if own.IsHealthyVoter() && f.report.NotCompared != "" {
			q.Warnings = append(q.Warnings, "The members' values were not compared: "+console.OneLine(f.report.NotCompared)+
				". If they may differ, answer no unless you have checked your keys in the other pods, and save a snapshot afterwards.")
		}
	}
	return replacement{question: q, claims: f.claims, mayBeUsable: (d.IsIntact() || d.IsUnread()) && !hasOtherCluster && !isBeingDeleted}
}

// describeVolume returns a sentence, without its period. It never calls the data intact, because the checks of a volume
// do not find wrong values, which may be why the member is being replaced.
func (f *replaceFacts) describeVolume() string {
	switch d := f.disk; {
	case (d.IsIntact() || d.IsUnread()) && f.report.HasRemoved(f.pod, d):
		return d.Pod + " is no longer a member of the cluster, so etcd cannot use its data again"
	case d.Kind == output.DiskInUse:
		return "The volume of " + d.Pod + " has data, and etcd is running on it"
	case d.IsUsable():
		return "The volume of " + d.Pod + " has data that passes etcdinit's checks"
	}
	return f.disk.String()
}

// checkQuorumRemains fails unless the members have a quorum without own, and without any pod that is marked or not ready.
// pods must have been read after own was marked, and after the report.
func checkQuorumRemains(own *core.Pod, markKey string, pods []*core.Pod, report inspect.Report, now time.Time) error {
	if podstate.IsReady(own) && podstate.MarkExpiry(own, markKey).Sub(now) < podstate.MarkMargin { // Another command may count it.
		return console.WithHints(own.Name+" has restarted during the check, or the check took too long. Nothing was changed",
			"run the command again")
	}
	leaving := lists.Filter(pods, func(p *core.Pod) bool { return p.Name == own.Name || podstate.IsMarked(p, now) || !podstate.IsReady(p) })
	if report.HasQuorumWithout(leaving, len(pods)-len(leaving)) {
		return nil
	}
	if marked := lists.Filter(leaving, func(p *core.Pod) bool { return p.Name != own.Name && podstate.IsMarked(p, now) }); len(marked) > 0 {
		return console.WithHints("another command is replacing "+marked[0].Name+", and the rest have no quorum. Nothing was changed",
			"replace one member at a time", "if that command was killed, wait for five minutes, and run this one again")
	}
	return console.WithHints("too few of the other pods are still ready for a quorum. Nothing was changed", "run the command again")
}
