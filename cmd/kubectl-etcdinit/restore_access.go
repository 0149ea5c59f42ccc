package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const sharedClaimHint = "move the backups to a ReadWriteMany PVC or to S3, and update the CronJob"

// sharedClaimError means that a restore would leave a member unable to start, because it cannot mount the backups.
type sharedClaimError struct {
	cause string
	hints []string // in addition to sharedClaimHint
}

func (e *sharedClaimError) Error() string {
	return withHints(e.cause+". Nothing was changed", append([]string{sharedClaimHint}, e.hints...)...).Error()
}

// checkSharedClaims fails if not all members can mount an added PVC at the same time. jobNode is the node on which
// a job has just mounted the backups, or "".
func (c *cluster) checkSharedClaims(ctx context.Context, volumes []core.Volume, jobNode string) error {
	nodes := map[string]bool{}
	for _, p := range filter(c.pods, func(p *core.Pod) bool { return p.Spec.NodeName != "" }) {
		nodes[p.Spec.NodeName] = true
	}
	for _, v := range filter(volumes, func(v core.Volume) bool { return v.PersistentVolumeClaim != nil }) {
		claim, err := c.client.CoreV1().PersistentVolumeClaims(c.set.Namespace).Get(ctx, v.PersistentVolumeClaim.ClaimName, meta.GetOptions{})
		if err != nil {
			return err
		}
		modes := slices.Concat(claim.Spec.AccessModes, claim.Status.AccessModes)
		fitsAnyNodes := slices.Contains(modes, core.ReadWriteMany) || slices.Contains(modes, core.ReadOnlyMany)
		fitsOneNode := slices.Contains(modes, core.ReadWriteOnce) && len(nodes) <= 1
		if len(c.pods) > 1 && !fitsAnyNodes && !fitsOneNode {
			return &sharedClaimError{cause: "the members cannot all mount the PVC " + claim.Name + ", because it is not ReadWriteMany"}
		}
		err = c.checkSameNodes(ctx, claim)
		if !apierrors.IsForbidden(err) {
			if err != nil {
				return err
			}
			continue
		}
		// Without access to volumes and nodes, only the job shows where the backups can be mounted. That is no proof, so it
		// counts only if the survivors could be confused with pods that have lost their nodes.
		if !fitsAnyNodes && jobNode != "" && len(nodes) > 0 && !nodes[jobNode] && slices.ContainsFunc(c.pods, isUnschedulable) {
			return &sharedClaimError{
				cause: "the PVC " + claim.Name + " was mounted on the node " + jobNode + ", where no member runs, and may be tied to that node",
				hints: []string{"if it can move to another node, run the command as a user who may get persistentvolumes and list nodes"},
			}
		}
	}
	return nil
}

// checkSameNodes fails if no node can use both the backups and a member's volume. That member's pod would then look
// as if its node had died.
func (c *cluster) checkSameNodes(ctx context.Context, backups *core.PersistentVolumeClaim) error {
	if !isBound(backups) {
		return nil
	}
	backupPlace, err := c.placementOf(ctx, backups)
	if err != nil || backupPlace.affinity == nil {
		return err
	}
	for _, p := range c.pods {
		claims, err := c.claimsOf(ctx, p.Name)
		if err != nil {
			return err
		}
		for _, claim := range filter(claims, isBound) {
			place, err := c.placementOf(ctx, claim)
			if err != nil {
				return err
			}
			if place.isReachable() && !place.sharesNodeWith(backupPlace) {
				return &sharedClaimError{cause: "no node can mount both the PVC " + backups.Name + " and the volume of " + p.Name}
			}
		}
	}
	return nil
}

// snapshotOwnerWarnings returns a warning if the manifests show that the members cannot read the snapshots on a volume.
// A snapshot has the mode 0600.
func snapshotOwnerWarnings(members *core.PodSpec, s *starter, b *backupJob) []string {
	owner, reader := userOf(&b.template().Spec, b.container()), userOf(members, &s.container)
	if !b.savesToVolume() || owner == nil || reader == nil || *owner == *reader || *reader == 0 && mayReadAnyFile(&s.container) {
		return nil
	}
	remedy := fmt.Sprintf("Set the CronJob's runAsUser to %d, and give the backup directory and its files to that user.", *reader)
	if *reader == 0 {
		remedy = "Add the capability DAC_OVERRIDE to the container " + s.container.Name + "."
	}
	return []string{fmt.Sprintf("The members run as user %d, so they cannot read the snapshots that the CronJob %s saves as user %d. %s",
		*reader, b.cronJob.Name, *owner, remedy)}
}

// userOf returns nil if the container runs as its image's user.
func userOf(pod *core.PodSpec, c *core.Container) *int64 {
	ofContainer := cmp.Or(c.SecurityContext, &core.SecurityContext{}).RunAsUser
	ofPod := cmp.Or(pod.SecurityContext, &core.PodSecurityContext{}).RunAsUser
	return cmp.Or(ofContainer, ofPod)
}

// mayReadAnyFile reports whether root has a capability for that in the container. DAC_OVERRIDE is among the default ones.
func mayReadAnyFile(c *core.Container) bool {
	security := cmp.Or(c.SecurityContext, &core.SecurityContext{})
	capabilities := cmp.Or(security.Capabilities, &core.Capabilities{})
	includes := func(list []core.Capability, names ...string) bool {
		return slices.ContainsFunc(list, func(c core.Capability) bool { return slices.Contains(names, strings.ToUpper(string(c))) })
	}
	isPrivileged := security.Privileged != nil && *security.Privileged
	return isPrivileged || !includes(capabilities.Drop, "ALL", "DAC_OVERRIDE") ||
		includes(capabilities.Add, "ALL", "DAC_OVERRIDE", "DAC_READ_SEARCH")
}

// savesToVolume reports whether the location is a directory. One that comes from a variable is, if the job has a volume for files.
func (b *backupJob) savesToVolume() bool {
	if !strings.HasPrefix(b.location, "$(") {
		return strings.HasPrefix(b.location, "/") || strings.HasPrefix(b.location, "file:")
	}
	return slices.ContainsFunc(b.template().Spec.Volumes, func(v core.Volume) bool {
		return v.PersistentVolumeClaim != nil || v.NFS != nil
	})
}
