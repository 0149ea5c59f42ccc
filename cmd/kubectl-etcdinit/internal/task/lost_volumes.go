package task

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/inspect"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// ErrVolumesEmptied ends a stage whose plan is outdated, because the user has agreed to delete volumes.
var ErrVolumesEmptied = errors.New("volumes were emptied")

// offerLostVolumes asks whether to empty the volumes that seem to be lost with their nodes, because a task needs every pod.
// It reports whether it has asked, which may have taken long. If it has deleted a volume, it returns ErrVolumesEmptied.
func (r *Runner) offerLostVolumes(ctx context.Context) (hasAsked bool, err error) {
	if r.yes || !slices.ContainsFunc(r.cluster.Pods, podstate.HasLongBeenUnschedulable) || !r.allPodsHaveTask(r.cluster.Pods) {
		return false, nil
	}
	for _, p := range slices.Clone(r.cluster.Pods) {
		history := r.historyOf(p.Name)
		if history.wasOffered || time.Since(history.checkedAt) < console.ProgressInterval {
			continue
		}
		history.checkedAt = time.Now()
		checkLost := func() error { return r.checkVolumeSeemsLost(ctx, p.Name) }
		if checkLost() != nil || r.cluster.CheckPermissions(ctx, []kube.Permission{kube.DeleteClaimsPermission}) != nil {
			continue
		}
		history.wasOffered, hasAsked = true, true
		refusal := r.EmptyVolume(ctx, p.Name, checkLost)
		if history.wasEmptied = refusal == nil; history.wasEmptied {
			err = ErrVolumesEmptied
			continue
		}
		if ctx.Err() != nil {
			return true, ctx.Err()
		}
		r.user.Say("Still waiting for %s: %s.", p.Name, console.FirstLine(refusal))
	}
	return hasAsked, err
}

// checkVolumeSeemsLost fails unless recover and restore may ask about the pod's volume.
func (r *Runner) checkVolumeSeemsLost(ctx context.Context, pod string) error {
	switch {
	case r.cluster.MostPodsReady(): // replace then has a safer way to empty the volume.
		return errors.New("the cluster has a quorum again")
	case r.historyOf(pod).wasRead, r.cluster.StateOf(ctx, r.cluster.Pod(pod)) != podstate.Unschedulable:
		return errors.New("its volume may be usable after all")
	}
	claims, err := r.cluster.ClaimsOf(ctx, pod)
	if err != nil {
		return err
	}
	claims = lists.Filter(claims, func(claim *core.PersistentVolumeClaim) bool { return r.mayHoldData(pod, claim) })
	if location := inspect.LocateVolumes(ctx, r.cluster, claims); !location.SeemsLost {
		return errors.New(strings.TrimSuffix(location.Text, "."))
	}
	return nil
}
