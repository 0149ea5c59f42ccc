package podspec

import (
	"slices"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
)

// The parts of a recovery, apart from RecoverContainer.
const (
	// rescueTimeout is how long a member waits for the others. After that, it starts as if there were no task.
	rescueTimeout = "3m"
	// RescueRenewal is when a waiting member must restart if rescueTimeout is not to end its wait.
	RescueRenewal = 2 * time.Minute
	CopyContainer = taskPrefix + "copy"
	// InspectContainer shows where the member's data came from. Unlike rescue, it still does so after the pod has restarted.
	InspectContainer = taskPrefix + "inspect"
	programVolume    = taskPrefix + "program"
	programDir       = "/etcdinit-task"
)

// RecoverAdditions returns the containers of a dry run or of a confirmed recovery.
func (s *Starter) RecoverAdditions(t Task) Additions {
	added := s.rescueAdditions(t)
	if t.OldCluster != "" {
		added.Containers = append(added.Containers, s.Derive(InspectContainer, "inspect", "--output=json"))
	}
	return added
}

// rescueAdditions returns a container that runs etcdinit rescue. A recovery starts a temporary etcd, so the
// container has etcd's image, security context and resources. Unless etcdinit is already there, it copies itself.
func (s *Starter) rescueAdditions(t Task) Additions {
	rescue := s.Derive(RecoverContainer, "rescue", "--rebirth", "--if-needed", "--output=json", "--etcd="+s.etcdBinary)
	SetSetting(&rescue, "timeout", rescueTimeout)
	// With a location, rescue refuses data that is older than a snapshot, and the user could not overrule that. recover compares
	// by itself. An empty value also overrides one from envFrom.
	setVariable(&rescue, "SNAPSHOT_LOCATION", "")
	t.store(&rescue)
	if s.IsExec() {
		return Additions{Containers: []core.Container{rescue}}
	}
	const program = programDir + "/etcdinit"
	copier := core.Container{
		Name: CopyContainer, Image: s.Container.Image, ImagePullPolicy: s.Container.ImagePullPolicy,
		Command: s.Container.Command, Args: []string{"copy-self", program},
		SecurityContext: s.Container.SecurityContext, Resources: s.Container.Resources,
		VolumeMounts: []core.VolumeMount{{Name: programVolume, MountPath: programDir}},
	}
	rescue.Image = s.Etcd.Image
	rescue.ImagePullPolicy = s.Etcd.ImagePullPolicy
	rescue.SecurityContext = s.Etcd.SecurityContext
	rescue.Resources = s.Etcd.Resources
	rescue.Command = []string{program}
	rescue.VolumeMounts = append(rescue.VolumeMounts, core.VolumeMount{Name: programVolume, MountPath: programDir, ReadOnly: true})
	if s.usesPluginInImage() {
		unsetVariable(&rescue, VariableOf("discovery")) // etcd's discovery-srv setting applies instead.
	}
	volume := core.Volume{Name: programVolume, EmptyDir: &core.EmptyDirVolumeSource{}}
	return Additions{Containers: []core.Container{copier, rescue}, Volumes: []core.Volume{volume}}
}

// usesPluginInImage reports whether discovery calls a plugin that is on none of the starter's volumes.
func (s *Starter) usesPluginInImage() bool {
	if !strings.HasPrefix(Setting(&s.Container, "discovery"), "exec:") {
		return false
	}
	dirs := []string{"/opt/etcdinit/plugins", "/usr/local/lib/etcdinit/plugins", "/usr/lib/etcdinit/plugins"}
	if given := Setting(&s.Container, "plugin-dir"); given != "" {
		dirs = strings.Split(given, ",")
	}
	return !slices.ContainsFunc(s.Container.VolumeMounts, func(m core.VolumeMount) bool {
		return slices.ContainsFunc(dirs, func(dir string) bool { return isWithin(dir, m.MountPath) || isWithin(m.MountPath, dir) })
	})
}
