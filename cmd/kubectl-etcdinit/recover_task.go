package main

import (
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
)

const (
	// rescueTimeout is how long a member waits for the others. After that, it starts as if there were no task.
	rescueTimeout = "3m"
	copyContainer = taskPrefix + "copy"
	// inspectContainer shows where the member's data came from. Unlike rescue, it still does so after the pod has restarted.
	inspectContainer = taskPrefix + "inspect"
	programVolume    = taskPrefix + "program"
	programDir       = "/etcdinit-task"
)

// recoverAdditions returns the containers of a dry run or of a confirmed recovery.
func (s *starter) recoverAdditions(t task) additions {
	added := s.rescueAdditions(t)
	if t.oldCluster != "" {
		added.containers = append(added.containers, s.derive(inspectContainer, "inspect", "--output=json"))
	}
	return added
}

// rescueAdditions returns a container that runs etcdinit rescue. A recovery starts a temporary etcd, so the
// container has etcd's image, security context and resources. Unless etcdinit is already there, it copies itself.
func (s *starter) rescueAdditions(t task) additions {
	rescue := s.derive(recoverContainer, "rescue", "--rebirth", "--if-needed", "--output=json", "--etcd="+s.etcdBinary)
	setSetting(&rescue, "timeout", rescueTimeout)
	t.store(&rescue)
	if s.isExec() {
		return additions{containers: []core.Container{rescue}}
	}
	const program = programDir + "/etcdinit"
	copier := core.Container{
		Name: copyContainer, Image: s.container.Image, ImagePullPolicy: s.container.ImagePullPolicy,
		Command: s.container.Command, Args: []string{"copy-self", program},
		SecurityContext: s.container.SecurityContext, Resources: s.container.Resources,
		VolumeMounts: []core.VolumeMount{{Name: programVolume, MountPath: programDir}},
	}
	rescue.Image = s.etcd.Image
	rescue.ImagePullPolicy = s.etcd.ImagePullPolicy
	rescue.SecurityContext = s.etcd.SecurityContext
	rescue.Resources = s.etcd.Resources
	rescue.Command = []string{program}
	rescue.VolumeMounts = append(rescue.VolumeMounts, core.VolumeMount{Name: programVolume, MountPath: programDir, ReadOnly: true})
	if s.usesPluginInImage() {
		unsetSetting(&rescue, "discovery") // etcd's discovery-srv setting applies instead.
	}
	volume := core.Volume{Name: programVolume, VolumeSource: core.VolumeSource{EmptyDir: &core.EmptyDirVolumeSource{}}}
	return additions{containers: []core.Container{copier, rescue}, volumes: []core.Volume{volume}}
}

// usesPluginInImage reports whether discovery calls a plugin that is on none of the starter's volumes.
func (s *starter) usesPluginInImage() bool {
	if !strings.HasPrefix(setting(&s.container, "discovery"), "exec:") {
		return false
	}
	dirs := []string{"/opt/etcdinit/plugins", "/usr/local/lib/etcdinit/plugins", "/usr/lib/etcdinit/plugins"}
	if given := setting(&s.container, "plugin-dir"); given != "" {
		dirs = strings.Split(given, ",")
	}
	return !slices.ContainsFunc(s.container.VolumeMounts, func(m core.VolumeMount) bool {
		return slices.ContainsFunc(dirs, func(dir string) bool { return isWithin(dir, m.MountPath) || isWithin(m.MountPath, dir) })
	})
}
