package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
)

// errVolumesEmptied ends a stage whose plan is outdated, because the user has agreed to delete volumes.
var errVolumesEmptied = errors.New("volumes were emptied")

// volumeHistory is what one command has learned about a pod's volume.
type volumeHistory struct {
	wasRead    bool // by an inspection, or by the pod's task
	wasOffered bool // for deletion. The command asks only once.
	wasEmptied bool
	checkedAt  time.Time // whether its node is alive
}

func (c *cluster) historyOf(pod string) *volumeHistory {
	if c.volumes[pod] == nil {
		c.volumes[pod] = &volumeHistory{}
	}
	return c.volumes[pod]
}

// offerLostVolumes asks whether to empty the volumes that seem to be lost with their nodes, because a task needs every pod.
// It reports whether it has asked, which may have taken long. If it has deleted a volume, it returns errVolumesEmptied.
func (c *cluster) offerLostVolumes(ctx context.Context) (hasAsked bool, err error) {
	if c.options.yes || !slices.ContainsFunc(c.pods, hasLongBeenUnschedulable) || !c.allPodsHaveTask(c.pods) {
		return false, nil
	}
	for _, p := range slices.Clone(c.pods) {
		history := c.historyOf(p.Name)
		if history.wasOffered || !isUnschedulable(p) || time.Since(history.checkedAt) < progressInterval {
			continue
		}
		history.checkedAt = time.Now()
		checkLost := func() error { return c.checkVolumeSeemsLost(ctx, p.Name) }
		if checkLost() != nil || c.checkPermissions(ctx, []permission{deleteClaimsPermission}) != nil {
			continue
		}
		history.wasOffered, hasAsked = true, true
		refusal := c.emptyVolume(ctx, p.Name, checkLost)
		if history.wasEmptied = refusal == nil; history.wasEmptied {
			err = errVolumesEmptied
			continue
		}
		if ctx.Err() != nil {
			return true, ctx.Err()
		}
		c.user.say("Still waiting for %s: %s.", p.Name, firstLine(refusal))
	}
	return hasAsked, err
}

// checkVolumeSeemsLost fails unless recover and restore may ask about the pod's volume.
func (c *cluster) checkVolumeSeemsLost(ctx context.Context, pod string) error {
	switch {
	case c.mostPodsReady(): // replace then has a safer way to empty the volume.
		return errors.New("the cluster has a quorum again")
	case c.historyOf(pod).wasRead, c.stateOf(ctx, c.pod(pod)) != podUnschedulable:
		return errors.New("its volume may be usable after all")
	}
	claims, err := c.claimsOf(ctx, pod)
	if err != nil {
		return err
	}
	if location := c.locateVolumes(ctx, claims); !location.mayBeLost {
		return errors.New(strings.TrimSuffix(location.text, "."))
	}
	return nil
}

// hasStartedTask reports whether the pod's task has started, so that the pod has mounted its volume.
func hasStartedTask(p *core.Pod) bool {
	container := taskOf(&p.Spec).container
	return isRunning(p, container) || lastRun(p, container) != nil
}
