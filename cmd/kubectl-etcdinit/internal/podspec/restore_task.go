package podspec

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
)

// RestoreAdditions returns a container that runs etcdinit init with the request, and can read the backups as the
// CronJob does. The members therefore need no automatic restore.
func (s *Starter) RestoreAdditions(t Task, b *BackupJob, podVolumes []core.Volume) Additions {
	container := s.Derive(RestoreContainer, "init", "--output=json")
	lendVariables(b.Container(), &container)
	volumes := lendVolumes(b, &container, podVolumes)
	SetSetting(&container, "timeout", "0")
	SetSetting(&container, "restore-sha256", "") // The member's own value describes another file.
	SetSetting(&container, "restore-allow-empty", "false")
	t.store(&container)
	return Additions{Containers: []core.Container{container}, Volumes: volumes}
}

// lendVariables adds the backup job's credentials. The member's own variables take precedence.
func lendVariables(from, to *core.Container) {
	for _, variable := range from.Env {
		readsBackups := variable.Name == VariableOf("age-identity-file") || variable.Name == VariableOf("s3-instance-role")
		isOnlyForJob := strings.HasPrefix(variable.Name, "ETCD") && !readsBackups || variable.Name == "TMPDIR"
		if !isOnlyForJob && FindVariable(to, variable.Name) == nil {
			to.Env = append(to.Env, variable)
		}
	}
	to.EnvFrom = slices.Concat(from.EnvFrom, to.EnvFrom)
}

// lendVolumes adds the backup job's mounts, and returns the volumes that the pod lacks for them.
func lendVolumes(b *BackupJob, to *core.Container, podVolumes []core.Volume) (added []core.Volume) {
	podVolumes = lists.Filter(podVolumes, func(v core.Volume) bool { return !IsTaskName(v.Name) })
	jobVolumes := b.Template().Spec.Volumes
	for _, mount := range b.Container().VolumeMounts {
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
