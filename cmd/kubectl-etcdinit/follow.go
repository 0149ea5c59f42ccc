package main

import (
	"context"
	"errors"
	"fmt"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// stage is a part of a task that each of some pods must complete.
type stage struct {
	task task
	pods []*core.Pod
	// mustRepeat selects pods that already have the task, but must run it again. It may be nil.
	mustRepeat func(*core.Pod) bool
	// offersLostVolumes is set while no data has been replaced yet. follow may then return errVolumesEmptied.
	offersLostVolumes bool
	// isDone is called only for a reachable pod that has the task, and not again once it has returned true.
	isDone func(*core.Pod) (bool, error)
}

// follow restarts the stage's pods as needed, and waits until they have completed it.
func (c *cluster) follow(ctx context.Context, s stage) error {
	stale := c.stalePods(s)
	done := map[types.UID]bool{}
	return c.poll(ctx, func() (bool, error) {
		if c.task() != s.task {
			return false, c.taskChangedError()
		}
		if !c.isTemplateObserved() {
			return false, nil
		}
		unfinished, err := c.advance(ctx, s, stale, done)
		if err != nil || len(unfinished) == 0 {
			return true, err
		}
		for _, p := range unfinished {
			if stale[p.UID] {
				c.showWaitForPod(ctx, p)
			} else if err := c.keepWaitingFor(ctx, p); err != nil {
				return false, err
			}
		}
		if !s.offersLostVolumes {
			return false, nil
		}
		hasAsked, err := c.offerLostVolumes(ctx)
		if hasAsked && err == nil { // The other pods' time limit may have passed during the question.
			err = c.refresh(ctx)
			if !c.mostPodsReady() {
				stale = c.stalePods(s)
			}
		}
		return false, err
	})
}

// stalePods returns the pods that must restart even if they have the task.
func (c *cluster) stalePods(s stage) map[types.UID]bool {
	stale := map[types.UID]bool{}
	for _, earlier := range s.pods {
		p := c.pod(earlier.Name)
		// After a failure, the kubelet may not retry for five minutes.
		stale[p.UID] = failure(p) != 0 || s.mustRepeat != nil && s.mustRepeat(p)
	}
	return stale
}

// advance restarts the pods that must run the task, and returns those that have not completed the stage. It updates stale and done.
func (c *cluster) advance(ctx context.Context, s stage, stale, done map[types.UID]bool) (unfinished []*core.Pod, err error) {
	for _, earlier := range s.pods {
		p := c.pod(earlier.Name)
		hasTask := isLive(p) && !stale[p.UID] && taskOf(&p.Spec) == s.task
		if hasTask && !done[p.UID] && c.stateOf(ctx, p) != podUnreachable {
			if hasStartedTask(p) {
				c.historyOf(p.Name).wasRead = true
			}
			if done[p.UID], err = s.isDone(p); err != nil {
				return nil, err
			}
		}
		if hasTask && done[p.UID] {
			continue
		}
		unfinished = append(unfinished, p)
		if !hasTask || !c.hasCurrentTemplate(p) {
			if err := c.deletePod(ctx, p); err != nil {
				return nil, err
			}
			stale[p.UID] = true
		}
	}
	return unfinished, nil
}

func (c *cluster) hasCurrentTemplate(p *core.Pod) bool {
	return p.Labels[apps.StatefulSetRevisionLabel] == c.set.Status.UpdateRevision
}

// readResult decodes what one of a task's containers has printed. It returns false if that container has not succeeded yet.
func (c *cluster) readResult(ctx context.Context, p *core.Pod, container string, result any) (o output, found bool, err error) {
	if !isLive(p) || !hasSucceeded(p, container) {
		return output{}, false, nil
	}
	o, err = c.readOutput(ctx, p, container, wholeLogLines)
	if err == nil {
		err = o.decode(result)
	}
	if err != nil {
		return output{}, false, withHints(fmt.Sprintf("cannot read the result of %s: %v", p.Name, err),
			"run the command again", "if the log is lost, first delete the pod, but not its PVC")
	}
	return o, true, nil
}

// awaitReady waits until all pods are ready after the task.
func (c *cluster) awaitReady(ctx context.Context, t task) error {
	return c.follow(ctx, stage{task: t, pods: c.pods, isDone: func(p *core.Pod) (bool, error) { return isReady(p), nil }})
}

// awaitAvailable waits until all pods have been ready for minReadySeconds. If the template changed earlier,
// Kubernetes could restart several of them at once.
func (c *cluster) awaitAvailable(ctx context.Context) error {
	return c.poll(ctx, func() (bool, error) {
		for _, p := range filter(c.pods, func(p *core.Pod) bool { return !isReady(p) }) {
			if err := c.keepWaitingFor(ctx, p); err != nil {
				return false, err
			}
		}
		return c.allPodsReady() && c.isMinReadyOver(), nil
	})
}

// isMinReadyOver reports whether all pods are available. If not, it reports the wait.
func (c *cluster) isMinReadyOver() bool {
	if int(c.set.Status.AvailableReplicas) >= len(c.pods) {
		return true
	}
	c.user.showWait("minReadySeconds", func() string {
		return fmt.Sprintf("all pods must have been ready for %d seconds", c.set.Spec.MinReadySeconds)
	})
	return false
}

// finish removes a task that all pods have completed. problem is what went wrong since then, or nil.
func (c *cluster) finish(ctx context.Context, t task, problem error) error {
	if err := c.awaitAvailable(ctx); err != nil {
		return errors.Join(err, problem)
	}
	if err := c.releaseAll(ctx); err != nil { // An interrupted cancel may have held a pod that was not restarted since.
		return errors.Join(err, problem)
	}
	if err := c.replaceTask(ctx, t, additions{}); err != nil {
		return errors.Join(err, problem)
	}
	c.reportRemoval()
	c.warnOfSharedNode()
	if problem != nil {
		return problem
	}
	c.user.say("Check your keys, and start the clients.")
	return nil
}

// reportRemoval says what happens after a task has left the template.
func (c *cluster) reportRemoval() {
	rollout := "Its pods now restart one at a time."
	if c.set.Spec.UpdateStrategy.Type == apps.OnDeleteStatefulSetStrategyType {
		rollout = "Its update strategy is OnDelete, so restart its pods one at a time."
	}
	c.user.say("The StatefulSet is as it was. %s", rollout)
	c.warnOfRolloutUndo()
}

func (c *cluster) warnOfRolloutUndo() {
	c.user.say("Do not run kubectl rollout undo, which would bring the request back.")
}
