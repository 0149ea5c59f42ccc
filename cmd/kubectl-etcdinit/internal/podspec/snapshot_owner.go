package podspec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
)

// SnapshotOwnerWarnings returns a warning if the manifests show that the members cannot read the snapshots on a volume.
// A snapshot has the mode 0600.
func SnapshotOwnerWarnings(members *core.PodSpec, s *Starter, b *BackupJob) []string {
	owner, reader := userOf(&b.Template().Spec, b.Container()), userOf(members, &s.Container)
	if !b.savesToVolume() || owner == nil || reader == nil || *owner == *reader || *reader == 0 && mayReadAnyFile(&s.Container) {
		return nil
	}
	remedy := fmt.Sprintf("Set the CronJob's runAsUser to %d, and give the backup directory and its files to that user.", *reader)
	if *reader == 0 {
		remedy = "Add the capability DAC_OVERRIDE to the container " + s.Container.Name + "."
	}
	return []string{fmt.Sprintf("The members run as user %d, so they cannot read the snapshots that the CronJob %s saves as user %d. %s",
		*reader, b.CronJob.Name, *owner, remedy)}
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
func (b *BackupJob) savesToVolume() bool {
	if !strings.HasPrefix(b.Location, "$(") {
		return strings.HasPrefix(b.Location, "/") || strings.HasPrefix(b.Location, "file:")
	}
	return slices.ContainsFunc(b.Template().Spec.Volumes, func(v core.Volume) bool {
		return v.PersistentVolumeClaim != nil || v.NFS != nil
	})
}
