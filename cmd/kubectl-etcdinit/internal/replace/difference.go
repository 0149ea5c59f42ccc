package replace

import (
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/inspect"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/task"
)

// Without an alarm, the cluster keeps serving beside a member with wrong data, and that member is replaced like any other.

// otherDiffersError means that the replacement could leave a member with wrong data among fewer intact ones.
type otherDiffersError struct{ error }

// checkNoOtherDiffers fails if the pod has a healthy voter, and the data of another pod differs from the majority's.
// It also fails if it is unknown whose data is wrong.
func (c *command) checkNoOtherDiffers(pod string, report inspect.Report) error {
	if report.HasUndecidedDifference() {
		const cause = "the members' data differs, and it is unknown whose is wrong. Nothing was changed"
		return otherDiffersError{console.WithHints(cause+report.Hashes(), "see "+output.CorruptionSection)}
	}
	differing := report.DifferingPod(c.cluster.Pods)
	if differing == "" || !report.MemberIn(c.cluster.Pod(pod)).IsHealthyVoter() {
		return nil
	}
	return otherDiffersError{console.WithHints(
		pod+" is healthy, but the data of "+differing+" differs from the majority's. Nothing was changed",
		"if your keys are right in "+pod+", first run "+c.cluster.CommandLine("replace", differing), "otherwise see "+output.CorruptionSection)}
}

func differenceFinding(pod string) string {
	return "The data of " + pod + " differs from that of a majority."
}

// withDifference adds the result of a comparison to the question of a replacement. The majority may be wrong, so
// the question asks for the PVC's name, which --yes does not answer.
func (plan *replacement) withDifference(d output.Disk, finding string) {
	q := &plan.question
	if q.Name == "" && len(plan.claims) > 0 {
		last := task.LastCopyQuestion(d, plan.claims, "")
		q.Loss, q.Name, q.Noun = last.Loss, last.Name, last.Noun
		q.Warnings = last.Warnings[1:] // The first describes the volume, whose checks do not find this kind of damage.
	}
	q.Warnings = append(q.Warnings, finding,
		"The majority can be wrong too, if one of its members was copied from another. Answer no unless you have checked your keys there.",
		"If you have backups, first add .keep to the name of this cluster's oldest snapshot, which a save would prune after the repair.")
}
