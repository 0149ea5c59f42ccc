package main

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// restoreAdditions returns a container that runs etcdinit init with the request, and can read the backups as the
// CronJob does. The members therefore need no automatic restore.
func (c *cluster) restoreAdditions(t task, b *backupJob) additions {
	container := c.starter.derive(restoreContainer, "init", "--output=json")
	lendVariables(b.container(), &container)
	volumes := lendVolumes(b, &container, c.set.Spec.Template.Spec.Volumes)
	setSetting(&container, "timeout", "0")
	setSetting(&container, "restore-sha256", "") // The member's own value describes another file.
	setSetting(&container, "restore-allow-empty", "false")
	t.store(&container)
	return additions{containers: []core.Container{container}, volumes: volumes}
}

// lendVariables adds the backup job's credentials. The member's own variables take precedence.
func lendVariables(from, to *core.Container) {
	for _, variable := range from.Env {
		readsBackups := variable.Name == variableOf("age-identity-file") || variable.Name == variableOf("s3-instance-role")
		isOnlyForJob := strings.HasPrefix(variable.Name, "ETCD") && !readsBackups || variable.Name == "TMPDIR"
		if !isOnlyForJob && findVariable(to, variable.Name) == nil {
			to.Env = append(to.Env, variable)
		}
	}
	to.EnvFrom = slices.Concat(from.EnvFrom, to.EnvFrom)
}

// lendVolumes adds the backup job's mounts, and returns the volumes that the pod lacks for them.
func lendVolumes(b *backupJob, to *core.Container, podVolumes []core.Volume) (added []core.Volume) {
	podVolumes = filter(podVolumes, func(v core.Volume) bool { return !isTaskName(v.Name) })
	jobVolumes := b.template().Spec.Volumes
	for _, mount := range b.container().VolumeMounts {
		i := slices.IndexFunc(jobVolumes, func(v core.Volume) bool { return v.Name == mount.Name })
		isTaken := slices.ContainsFunc(to.VolumeMounts, func(m core.VolumeMount) bool { return m.MountPath == mount.MountPath })
		if i < 0 || isTaken || isScratchSpace(&jobVolumes[i], mount) {
			continue
		}
		// The kubelet cannot mount one PVC as two volumes of a pod.
		known := slices.Concat(podVolumes, added)
		same := slices.IndexFunc(known, func(v core.Volume) bool { return haveSameSource(&v, &jobVolumes[i]) })
		if same >= 0 {
			mount.Name = known[same].Name
		} else {
			mount.Name = fmt.Sprintf("%sbackup-%d", taskPrefix, i)
			added = append(added, core.Volume{Name: mount.Name, VolumeSource: jobVolumes[i].VolumeSource})
		}
		mount.ReadOnly = true
		to.VolumeMounts = append(to.VolumeMounts, mount)
	}
	return added
}

// isScratchSpace reports whether a volume is only for the job's temporary files. A restore puts its own on the data volume.
func isScratchSpace(v *core.Volume, mount core.VolumeMount) bool {
	return v.EmptyDir != nil || v.Ephemeral != nil || mount.MountPath == "/tmp"
}

func haveSameSource(a, b *core.Volume) bool {
	if a.PersistentVolumeClaim != nil && b.PersistentVolumeClaim != nil {
		return a.PersistentVolumeClaim.ClaimName == b.PersistentVolumeClaim.ClaimName
	}
	return reflect.DeepEqual(a.VolumeSource, b.VolumeSource)
}

// checkSharedClaims fails if not all members can mount an added PVC at the same time.
func (c *cluster) checkSharedClaims(ctx context.Context, volumes []core.Volume) error {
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
		fitsOneNode := slices.Contains(modes, core.ReadWriteOnce)
		if len(c.pods) == 1 || fitsAnyNodes || fitsOneNode && len(nodes) <= 1 {
			continue
		}
		return withHints("the members cannot all mount the PVC "+claim.Name+", because it is not ReadWriteMany. Nothing was changed",
			"move the backups to a ReadWriteMany PVC or to S3, and update the CronJob")
	}
	return nil
}
