package main

import (
	"cmp"
	"context"

	core "k8s.io/api/core/v1"
)

// joinAttempts allows for the pod's own etcdinit, which may be using the data directory or the peer port.
const joinAttempts = 5

// join makes the pod's member a voter. isOutgoing selects the pod that was just deleted.
func (c *cluster) join(ctx context.Context, pod string, isOutgoing func(*core.Pod) bool) error {
	// With --if-running=replace, the pod joins by itself. Otherwise it refuses to start.
	hasRefused := false
	err := c.poll(ctx, func() (bool, error) {
		p := c.pod(pod)
		if isOutgoing(p) {
			c.showWaitForPod(ctx, p)
			return false, nil
		}
		state := c.stateOf(ctx, p)
		hasRefused = state == podRefused && failure(p) == statusUnsafe
		if hasRefused || state == podReady || runsEtcd(p, state) {
			return true, nil
		}
		return false, c.keepWaitingFor(ctx, p)
	})
	if err != nil {
		return err
	}
	if hasRefused {
		c.user.say("Adding %s to the cluster as a learner.", pod)
		if err := c.runJoinStep(ctx, pod, "init"); err != nil {
			return err
		}
	}
	if err := c.runJoinStep(ctx, pod, "promote", "--wait"); err != nil {
		return err
	}
	err = c.poll(ctx, func() (bool, error) {
		if isReady(c.pod(pod)) {
			return true, nil
		}
		return false, c.keepWaitingFor(ctx, c.pod(pod))
	})
	if err != nil {
		return err
	}
	c.warnOfSharedNode()
	c.user.say("%s is a voting member.", pod)
	if c.task().exists() {
		c.user.say("The StatefulSet still has an unfinished %s. To finish it, run %s.", c.task().command(), c.commandLine(c.task().command()))
	}
	return nil
}

// runJoinStep runs init or promote in the pod, with the permission to replace its old member at once.
func (c *cluster) runJoinStep(ctx context.Context, pod string, command ...string) error {
	allowReplacing := func(container *core.Container) {
		setSetting(container, "if-running", "replace")
		setSetting(container, "replace-after", "0s")
		setSetting(container, "timeout", "0")
	}
	for attempt := 1; ; attempt++ {
		o, err := c.runInPod(ctx, pod, podCommand{args: command, adjust: allowReplacing, awaitsEtcd: command[0] == "promote"})
		if err == nil && o.status.isRetryable() && attempt < joinAttempts {
			continue
		}
		if err = cmp.Or(err, o.err()); err != nil {
			return withHints(pod+" has not joined: "+err.Error(), "fix the cause, and run the command again")
		}
		return nil
	}
}
