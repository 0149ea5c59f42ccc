package task

import (
	"cmp"
	"context"
	"path"
	"slices"
	"time"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/inspect"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// oldDataPrefix and a cluster's ID name the directory to which a member moves that cluster's data. A test in the
// main module compares it with seedfile.OldDataPrefix.
const oldDataPrefix = "etcdinit-before-rebirth-"

// dataFate is what a cancelled task has done to the data.
type dataFate int

const (
	fateUnknown dataFate = iota
	// fateUnchanged is the fate of one volume. It says nothing about the others.
	fateUnchanged
	// fateKept holds for all volumes. No member replaces its data before all have committed, so one member
	// that has not committed, and no longer can, proves it.
	fateKept
	fateReplaced
)

// fateCheck finds out what a cancelled task has done. The members can complete it until they are restarted, so
// the check has one part before the task is removed, and one after the restarts.
type fateCheck struct {
	task podspec.Task
	// disks are the volumes before the restarts. One on which etcd was running has what the pod's task has printed.
	disks []output.Disk
	// bystanders are the pods that had not restarted for the task.
	bystanders  []*core.Pod
	wasReplaced bool // according to the logs, which the restarts delete
	lacksLog    bool // of a pod in which etcd was running
}

// beginFateCheck reads the logs of the task. One that cannot be read must not prevent a cancel.
func (r *Runner) beginFateCheck(ctx context.Context, unfinished podspec.Task, disks []output.Disk) fateCheck {
	check := fateCheck{task: unfinished, disks: slices.Clone(disks)}
	for i, d := range disks {
		p := r.cluster.Pod(d.Pod)
		t := podspec.TaskOf(&p.Spec)
		if unfinished.Exists() && !t.Exists() && d.Kind == output.DiskInUse {
			check.bystanders = append(check.bystanders, p)
		}
		if podstate.NeedsCancel(p) { // An interrupted cancel has left the task only in the pods.
			check.task = cmp.Or(check.task, t)
		}
		if d.Kind == output.DiskInUse {
			var printed output.Disk
			_, _, err := r.ReadResult(ctx, p, t.ResultContainer(), &printed)
			check.lacksLog = check.lacksLog || err != nil
			check.disks[i].ClusterID, check.disks[i].DataDir = printed.ClusterID, printed.DataDir
		}
	}
	restored, _ := r.RestoredCluster(ctx, check.task)
	recovered, _ := r.RecoveryResult(ctx, check.task)
	check.wasReplaced = restored != "" || recovered != nil
	return check
}

// checkPreviousTask reports whether the StatefulSet's history has no task, or the latest one is a dry run. The history does not show
// whether a task was finished or cancelled, and a cancel that was interrupted or came too late leaves no other trace.
func (r *Runner) checkPreviousTask(ctx context.Context) (dataRemains bool, err error) {
	previous, err := r.cluster.PreviousTask(ctx)
	switch {
	case err != nil:
		return false, err
	case !previous.Exists(), previous.IsDryRun():
		return true, nil
	}
	r.user.Say("An earlier %s was finished or cancelled.", previous.Command())
	return r.reportFate(fateCheck{}, fateUnknown), nil
}

// fateSoFar returns what is known before the pods have restarted.
func (f fateCheck) fateSoFar() dataFate {
	switch {
	case f.wasReplaced:
		return fateReplaced
	case f.task.IsDryRun():
		return fateKept
	}
	return fateUnknown
}

// mayHaveUnrelatedCluster reports whether a volume may have had neither the task's old cluster nor its result, as after
// a wrong --cluster-id. The ID of the running cluster then proves nothing.
func (f fateCheck) mayHaveUnrelatedCluster() bool {
	return f.lacksLog || slices.ContainsFunc(f.disks, func(d output.Disk) bool {
		return d.ClusterID != "" && d.ClusterID != f.task.OldCluster && !f.task.HasWritten(d)
	})
}

// endFateCheck returns any fate but fateUnchanged. Only as a last resort does it need a quorum or DNS.
func (r *Runner) endFateCheck(ctx context.Context, check fateCheck) dataFate {
	isStillThere := func(p *core.Pod) bool { return r.cluster.Pod(p.Name).UID == p.UID }
	switch {
	case check.fateSoFar() != fateUnknown:
		return check.fateSoFar()
	case !check.task.Exists(), len(check.disks) == 0, r.cluster.Refresh(ctx) != nil:
		return fateUnknown
	case slices.ContainsFunc(check.bystanders, isStillThere):
		return fateKept
	}
	fate := fateKept
	withoutData := lists.Filter(check.disks, func(d output.Disk) bool { return !d.HasData() })
	for _, before := range slices.Concat(lists.Filter(check.disks, output.Disk.HasData), withoutData) {
		switch own := r.fateOfVolume(ctx, check.task, before); own {
		case fateKept, fateReplaced:
			return own
		case fateUnknown:
			fate = fateUnknown
		case fateUnchanged:
		}
	}
	if fate == fateUnknown && check.task.OldCluster != "" && !check.mayHaveUnrelatedCluster() {
		return r.fateOfRunningCluster(ctx, check.task)
	}
	return fate
}

func (r *Runner) fateOfVolume(ctx context.Context, t podspec.Task, before output.Disk) dataFate {
	if t.OldCluster == "" && before.ClusterID != "" && !t.HasWritten(before) {
		return fateKept // A restore to empty volumes cannot begin while one has data.
	}
	now := inspect.Volume(ctx, r.cluster, r.cluster.Pod(before.Pod))
	if now.Kind != output.DiskInUse || t.OldCluster == "" || before.ClusterID != t.OldCluster {
		return fateOfDisk(t, now)
	}
	// inspect cannot read a directory that etcd is using, but it can look for the one to which the old data would have moved.
	oldDataDir := path.Join(before.DataDir, oldDataPrefix+t.OldCluster)
	oldData, err := inspect.Run(ctx, r.cluster, before.Pod, inspect.SelectDataDir(oldDataDir, "" /* walDir */))
	switch {
	case err != nil:
		return fateUnknown
	case oldData.Kind == output.DiskEmpty:
		return fateKept
	}
	return fateReplaced
}

// fateOfDisk judges a volume whose pod has restarted without the task.
func fateOfDisk(t podspec.Task, d output.Disk) dataFate {
	switch {
	case t.HasWritten(d):
		return fateReplaced
	case d.HasCommitted(), d.IsEmpty():
		return fateUnchanged
	case d.ClusterID != "" && d.ClusterID == t.OldCluster:
		return fateKept
	}
	return fateUnknown
}

// fateOfRunningCluster asks for the cluster's ID. The members have just restarted, so a DNS cache can delay the answer.
func (r *Runner) fateOfRunningCluster(ctx context.Context, t podspec.Task) dataFate {
	deadline := time.Now().Add(inspect.QuorumPatience + podstate.ReadinessDelay(&core.Pod{Spec: r.cluster.Set.Spec.Template.Spec}))
	var id string
	_ = r.cluster.Poll(ctx, func() (bool, error) { // After an error, id remains empty.
		if ready := lists.Filter(r.cluster.Pods, podstate.IsReady); len(ready) > 0 {
			report, _ := inspect.Members(ctx, r.cluster, ready[0].Name)
			id = report.ClusterID
		}
		r.user.ShowWait("the members", func() string { return "they have not reported their cluster's ID" })
		return id != "" || time.Now().After(deadline), nil
	})
	switch id {
	case "":
		return fateUnknown
	case t.OldCluster:
		return fateKept
	}
	return fateReplaced
}

func (r *Runner) reportFate(check fateCheck, fate dataFate) (dataRemains bool) {
	advice := "Before any client starts, check your keys, compare them with " + r.cluster.CommandLine("snapshot", "list") + ", and run " +
		r.cluster.CommandLine("snapshot", "save") + "."
	switch {
	case fate == fateReplaced:
		r.user.Warn("It was too late to cancel, because the members had already replaced their data. %s", advice)
	case fate != fateKept:
		r.user.Warn("Cannot check whether the members had already replaced their data. %s", advice)
	case !slices.ContainsFunc(check.disks, output.Disk.HasData):
		r.user.Warn("Nothing was restored or recovered, and no volume is known to have the old data.")
	default:
		r.user.Say("The old data remains: no member has replaced it.")
		return true
	}
	return false
}
