package main

import (
	"context"
	"fmt"
	"slices"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// claimsOf returns the pod's existing PVCs, from those volumeClaimTemplates that the starter mounts.
func (c *cluster) claimsOf(ctx context.Context, pod string) ([]*core.PersistentVolumeClaim, error) {
	var claims []*core.PersistentVolumeClaim
	for i := range c.set.Spec.VolumeClaimTemplates {
		template := c.set.Spec.VolumeClaimTemplates[i].Name
		if !slices.ContainsFunc(c.starter.container.VolumeMounts, func(m core.VolumeMount) bool { return m.Name == template }) {
			continue
		}
		claim, err := c.client.CoreV1().PersistentVolumeClaims(c.set.Namespace).Get(ctx, template+"-"+pod, meta.GetOptions{})
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		claims = append(claims, claim)
	}
	return claims, nil
}

// terminatingClaim returns the name of a PVC that is deleted as soon as the pod is, or "".
func (c *cluster) terminatingClaim(ctx context.Context, pod string) (string, error) {
	claims, err := c.claimsOf(ctx, pod)
	for _, claim := range claims {
		if claim.DeletionTimestamp != nil {
			return claim.Name, nil
		}
	}
	return "", err
}

// confirmTerminatingClaims asks before a restart completes the deletion of a volume that may have data,
// as after an interrupted replace. It returns the disks as they are after the restart.
func (c *cluster) confirmTerminatingClaims(ctx context.Context, disks []disk) ([]disk, error) {
	disks = slices.Clone(disks)
	for i, d := range disks {
		claim, err := c.terminatingClaim(ctx, d.pod)
		if err != nil {
			return nil, err
		}
		if claim == "" || d.isEmpty() || !isLive(c.pod(d.pod)) {
			continue
		}
		err = c.confirm(ctx, question{
			action: "restart " + d.pod + ", which completes the deletion of its PVC " + claim, loss: "all data in that PVC",
			warnings: []string{d.String() + ". The PVC may hold the last copy of some writes. To keep the data, answer no, and set " +
				"persistentVolumeReclaimPolicy: Retain on its PersistentVolume."},
			name: claim, noun: "PVC",
		})
		if err != nil {
			return nil, err
		}
		disks[i] = disk{pod: d.pod, Kind: diskEmpty}
	}
	return disks, nil
}

// deleteClaims deletes these very PVCs, and never later ones with the same names.
func (c *cluster) deleteClaims(ctx context.Context, claims []*core.PersistentVolumeClaim) error {
	for _, claim := range claims {
		c.user.say("Deleting the PVC %s.", claim.Name)
		options := meta.NewPreconditionDeleteOptions(string(claim.UID))
		if err := c.client.CoreV1().PersistentVolumeClaims(c.set.Namespace).Delete(ctx, claim.Name, *options); err != nil && !isGone(err) {
			return fmt.Errorf("cannot delete the PVC %s: %w", claim.Name, err)
		}
	}
	return nil
}

func claimNames(claims []*core.PersistentVolumeClaim) (names []string) {
	for _, claim := range claims {
		names = append(names, claim.Name)
	}
	return names
}

func isBound(claim *core.PersistentVolumeClaim) bool { return claim.Spec.VolumeName != "" }

func isTerminating(claim *core.PersistentVolumeClaim) bool { return claim.DeletionTimestamp != nil }
