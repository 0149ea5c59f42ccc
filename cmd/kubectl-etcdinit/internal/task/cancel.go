package task

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/inspect"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

const (
	// execCheckInterval limits how many ephemeral containers cancel adds while it waits for etcd in a pod that runs etcdinit exec.
	execCheckInterval = 10 * time.Second
	// startTime is how long an etcd that is not ready must have been running, because one that crashes runs for a moment too.
	startTime = 5 * time.Second
)

// RunCancel is the command cancel. It also continues a cancel that was interrupted after it had removed the task.
// It fails unless the old data remains, because a script would then start the clients.
func RunCancel(ctx context.Context, c *kube.Cluster, yes bool) error {
	dataRemains, err := NewRunner(c, yes).cancel(ctx, c.Task())
	if err == nil && !dataRemains {
		return console.WithHints("the old data is not known to remain", "keep the clients stopped until you have checked your keys")
	}
	return err
}

// Cancel removes a task, and restarts the pods that wait with it. It fails if the StatefulSet has another task by now.
func (r *Runner) Cancel(ctx context.Context, unfinished podspec.Task) error {
	_, err := r.cancel(ctx, unfinished)
	return err
}

func (r *Runner) cancel(ctx context.Context, unfinished podspec.Task) (dataRemains bool, err error) {
	if err := r.AwaitProbes(ctx); err != nil {
		return false, err
	}
	if r.cluster.Task() != unfinished {
		return false, r.cluster.TaskChangedError()
	}
	if !unfinished.Exists() && !slices.ContainsFunc(r.cluster.Pods, podstate.NeedsCancel) {
		r.user.Say("There is no unfinished restore or recovery.")
		return r.checkPreviousTask(ctx)
	}
	if err := r.cluster.CheckPermissions(ctx, kube.TaskPermissions()); err != nil {
		return false, err
	}
	disks, err := r.InspectAll(ctx, r.cluster.Pods)
	if err == nil {
		disks, err = r.ConfirmTerminatingClaims(ctx, disks)
	}
	if err == nil {
		err = r.confirmRollout(ctx, disks)
	}
	if err == nil {
		err = r.guardEmptyVolumes(ctx, disks)
	}
	if err != nil {
		return false, err
	}
	check := r.beginFateCheck(ctx, unfinished, disks)
	if err := r.cluster.Poll(ctx, func() (bool, error) { return !r.cluster.MostPodsReady() || r.isMinReadyOver(), nil }); err != nil {
		return false, err
	}
	if err := r.removeTask(ctx, unfinished); err != nil {
		return false, err
	}
	if err := r.restartInOrder(ctx, disks); err != nil {
		r.reportFate(check, check.fateSoFar()) // Pods that still have the task can complete it.
		return false, console.WithHints(err.Error(),
			"members may stay down, or may still replace their data, until you run "+r.cluster.CommandLine("cancel")+" again")
	}
	dataRemains = r.reportFate(check, r.endFateCheck(ctx, check))
	for _, d := range lists.Filter(disks, output.Disk.IsEmpty) {
		if r.cluster.MostPodsReady() {
			r.user.Say("%s has no data. Unless it joins by itself, %s.", d.Pod, r.RepairAdvice(d))
		}
	}
	r.user.Say("To see when the pods are ready, run %s.", r.cluster.CommandLine("status"))
	return dataRemains, nil
}

// guardEmptyVolumes holds the pods that may be empty until restartInOrder releases them. Without the task, such a pod
// could start a separate cluster while no member with data is running. If there is no such member, the user must agree.
func (r *Runner) guardEmptyVolumes(ctx context.Context, disks []output.Disk) error {
	if q, mustAsk := questionBeforeCancel(disks); mustAsk {
		if err := r.Confirm(ctx, q); err != nil {
			return err
		}
		return r.cluster.ReleaseAll(ctx)
	}
	for _, d := range lists.Filter(disks, func(d output.Disk) bool { return !d.HasData() }) {
		if p := r.cluster.Pod(d.Pod); podstate.IsLive(p) && podstate.NeedsCancel(p) {
			if err := r.cluster.Hold(ctx, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// questionBeforeCancel returns a question if a volume may be empty, and etcd is not known to be able to run on any.
func questionBeforeCancel(disks []output.Disk) (q Question, mustAsk bool) {
	allHaveData := len(disks) > 0 && len(lists.Filter(disks, output.Disk.HasData)) == len(disks) // Without replicas, no volume can be read.
	if allHaveData || slices.ContainsFunc(disks, output.Disk.IsUsable) {
		return Question{}, false
	}
	q = emptyClusterQuestion("cancel, although no volume is known to have intact data")
	for _, d := range disks {
		q.Warnings = append(q.Warnings, d.String()+".")
	}
	if slices.ContainsFunc(disks, output.Disk.HasCommitted) {
		q.Warnings = append(q.Warnings, "A member that has committed cannot start until the procedure is finished.")
	}
	q.Warnings = append(q.Warnings, "If all volumes are empty, an empty cluster can start, unless the members restore automatically, "+
		"wait with manual://, or find snapshots in SNAPSHOT_LOCATION.")
	return q, true
}

func emptyClusterQuestion(action string) Question {
	return Question{Action: action, Loss: "nothing now, but clients could then write to an empty cluster"}
}

// restartInOrder restarts the pods that still wait with a task: first those with data, and then the others.
func (r *Runner) restartInOrder(ctx context.Context, disks []output.Disk) error {
	for _, d := range lists.Filter(disks, output.Disk.HasData) {
		if p := r.cluster.Pod(d.Pod); podstate.NeedsCancel(p) {
			if err := r.cluster.DeletePod(ctx, p); err != nil {
				return err
			}
		}
	}
	etcdRuns, err := r.awaitSurvivors(ctx, lists.Filter(disks, func(d output.Disk) bool { return d.IsIntact() || d.HasCommitted() }))
	if err != nil {
		return err
	}
	if !etcdRuns && slices.ContainsFunc(r.cluster.Pods, podstate.IsHeld) {
		if err := r.Confirm(ctx, emptyClusterQuestion("restart the pods that may be empty, although etcd runs in no other pod")); err != nil {
			return err
		}
	}
	for _, p := range lists.Filter(r.cluster.Pods, podstate.NeedsCancel) {
		if err := r.cluster.DeletePod(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// survivor is a pod with data, for whose etcd cancel waits.
type survivor struct {
	pod          string
	isSettled    bool // etcd runs in it, or cannot do so
	runningSince time.Time
	inspectedAt  time.Time
}

// awaitSurvivors waits until each pod with data runs etcd, or cannot do so. It reports whether any does.
func (r *Runner) awaitSurvivors(ctx context.Context, disks []output.Disk) (etcdRuns bool, err error) {
	var survivors []*survivor
	for _, d := range disks {
		survivors = append(survivors, &survivor{pod: d.Pod})
	}
	err = r.cluster.Poll(ctx, func() (bool, error) {
		for _, s := range survivors {
			p := r.cluster.Pod(s.pod)
			state := r.cluster.StateOf(ctx, p)
			lacksNode := state == podstate.Unreachable || state == podstate.StuckTerminating || podstate.HasLongBeenUnschedulable(p)
			isNeeded := !etcdRuns && slices.ContainsFunc(r.cluster.Pods, podstate.IsHeld)
			switch {
			case r.hasStartedEtcd(ctx, s, state):
				s.isSettled, etcdRuns = true, true
			case state.HasFailed(), lacksNode && !isNeeded:
				r.user.Warn("%s: %s", s.pod, r.cluster.Describe(ctx, p))
				s.isSettled = true
			case lacksNode: // etcd may still be serving there, so only the user can decide to go on.
				r.ShowWaitForPod(ctx, p, "To go on without it, press Ctrl-C, and run "+r.cluster.CommandLine("cancel")+" again.")
			default:
				r.ShowWaitForPod(ctx, p)
			}
		}
		survivors = lists.Filter(survivors, func(s *survivor) bool { return !s.isSettled })
		return len(survivors) == 0, nil
	})
	return etcdRuns, err
}

func (r *Runner) hasStartedEtcd(ctx context.Context, s *survivor, state podstate.State) bool {
	p := r.cluster.Pod(s.pod)
	if !state.MayRunEtcd() || !podstate.IsRunning(p, r.cluster.Starter.Etcd.Name) {
		s.runningSince = time.Time{}
		return false
	}
	s.runningSince = cmp.Or(s.runningSince, time.Now())
	if state != podstate.Ready && time.Since(s.runningSince) < startTime {
		return false
	}
	if time.Since(s.inspectedAt) < execCheckInterval {
		return false
	}
	s.inspectedAt = time.Now()
	return inspect.Volume(ctx, r.cluster, p).Kind == output.DiskInUse
}
