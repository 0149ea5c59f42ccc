package task

import (
	"context"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// Stage is a part of a task that each of some pods must complete.
type Stage struct {
	Task podspec.Task
	Pods []*core.Pod
	// MustRepeat selects pods that already have the task, but must run it again. It may be nil.
	MustRepeat func(*core.Pod) bool
	// OffersLostVolumes is set while no data has been replaced yet. Follow may then return ErrVolumesEmptied.
	OffersLostVolumes bool
	// IsDone is called only for a reachable pod that has the task, and not again once it has returned true.
	IsDone func(*core.Pod) (bool, error)
}

// Follow restarts the stage's pods as needed, and waits until they have completed it.
func (r *Runner) Follow(ctx context.Context, s Stage) error {
	stale := r.stalePods(s)
	done := map[types.UID]bool{}
	return r.cluster.Poll(ctx, func() (bool, error) {
		if r.cluster.Task() != s.Task {
			return false, r.cluster.TaskChangedError()
		}
		if !r.cluster.IsTemplateObserved(ctx) {
			return false, nil
		}
		r.extendRescue(s, stale)
		unfinished, err := r.advance(ctx, s, stale, done)
		if err != nil || len(unfinished) == 0 {
			return true, err
		}
		for _, p := range unfinished {
			if stale[p.UID] {
				r.waiter.ShowWaitForPod(ctx, p)
			} else if err := r.waiter.KeepWaitingFor(ctx, p); err != nil {
				return false, err
			}
		}
		if !s.OffersLostVolumes {
			return false, nil
		}
		hasAsked, err := r.volumes.offerLostVolumes(ctx)
		if hasAsked && err == nil { // The other pods' time limit may have passed during the question.
			err = r.waiter.AwaitProbes(ctx)
			if !r.cluster.MostPodsReady() {
				stale = r.stalePods(s)
			}
		}
		return false, err
	})
}

// stalePods returns the pods that must restart even if they have the task.
func (r *Runner) stalePods(s Stage) map[types.UID]bool {
	stale := map[types.UID]bool{}
	for _, earlier := range s.Pods {
		p := r.cluster.Pod(earlier.Name)
		// After a failure, the kubelet may not retry for five minutes.
		stale[p.UID] = podstate.Failure(p) != 0 || s.MustRepeat != nil && s.MustRepeat(p)
	}
	return stale
}

// extendRescue marks the pods as stale whose recovery is about to time out while a network disk may still be moving.
// etcd does not run in these pods, so their restart stops nothing.
func (r *Runner) extendRescue(s Stage, stale map[types.UID]bool) {
	if !r.volumes.anyMayBeMoving() {
		return
	}
	for _, earlier := range s.Pods {
		if p := r.cluster.Pod(earlier.Name); podstate.RunTime(p, podspec.RecoverContainer) > podspec.RescueRenewal {
			stale[p.UID] = true
		}
	}
}

// advance restarts the pods that must run the task, and returns those that have not completed the stage. It updates stale and done.
func (r *Runner) advance(ctx context.Context, s Stage, stale, done map[types.UID]bool) (unfinished []*core.Pod, err error) {
	for _, earlier := range s.Pods {
		p := r.cluster.Pod(earlier.Name)
		hasTask := podstate.IsLive(p) && !stale[p.UID] && podspec.TaskOf(&p.Spec) == s.Task
		if hasTask && !done[p.UID] && r.cluster.StateOf(ctx, p) != podstate.Unreachable {
			if podstate.HasStartedTask(p) {
				r.volumes.markRead(p.Name)
			}
			if done[p.UID], err = s.IsDone(p); err != nil {
				return nil, err
			}
		}
		if hasTask && done[p.UID] {
			continue
		}
		unfinished = append(unfinished, p)
		if !hasTask || !podstate.HasCurrentTemplate(r.cluster.Set, p) {
			if err := r.cluster.DeletePod(ctx, p); err != nil {
				return nil, err
			}
			stale[p.UID] = true
		}
	}
	return unfinished, nil
}
