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
func (v *Volumes) offerLostVolumes(ctx context.Context) (hasAsked bool, err error) {
	if v.prompter.yes || !slices.ContainsFunc(v.cluster.Pods, podstate.HasLongBeenUnschedulable) || !v.allPodsHaveTask(v.cluster.Pods) {
		return false, nil
	}
	for _, p := range slices.Clone(v.cluster.Pods) {
		history := v.historyOf(p.Name)
		if history.wasOffered || time.Since(history.checkedAt) < console.ProgressInterval {
			continue
		}
		history.checkedAt = time.Now()
		checkLost := func() error { return v.checkVolumeSeemsLost(ctx, p.Name) }
		if checkLost() != nil || v.cluster.CheckPermissions(ctx, []kube.Permission{kube.DeleteClaimsPermission}) != nil {
			continue
		}
		history.wasOffered, hasAsked = true, true
		refusal := v.EmptyVolume(ctx, p.Name, checkLost)
		if history.wasEmptied = refusal == nil; history.wasEmptied {
			err = ErrVolumesEmptied
			continue
		}
		if ctx.Err() != nil {
			return true, ctx.Err()
		}
		v.cluster.User.Say("Still waiting for %s: %s.", p.Name, console.FirstLine(refusal))
	}
	return hasAsked, err
}

// checkVolumeSeemsLost fails unless recover and restore may ask about the pod's volume.
func (v *Volumes) checkVolumeSeemsLost(ctx context.Context, pod string) error {
	switch {
	case v.cluster.MostPodsReady(): // replace then has a safer way to empty the volume.
		return errors.New("the cluster has a quorum again")
	case v.historyOf(pod).wasRead, v.cluster.StateOf(ctx, v.cluster.Pod(pod)) != podstate.Unschedulable:
		return errors.New("its volume may be usable after all")
	}
	claims, err := v.cluster.ClaimsOf(ctx, pod)
	if err != nil {
		return err
	}
	claims = lists.Filter(claims, func(claim *core.PersistentVolumeClaim) bool { return v.mayHoldData(pod, claim) })
	if location := inspect.LocateVolumes(ctx, v.cluster, claims); !location.SeemsLost {
		return errors.New(strings.TrimSuffix(location.Text, "."))
	}
	return nil
}
