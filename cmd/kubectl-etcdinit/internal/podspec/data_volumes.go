package podspec

import (
	"path"
	"slices"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
)

// MountedClaims returns the names of the volumeClaimTemplates that the starter mounts.
func (s *Starter) MountedClaims(set *apps.StatefulSet) (names []string) {
	for i := range set.Spec.VolumeClaimTemplates {
		name := set.Spec.VolumeClaimTemplates[i].Name
		if slices.ContainsFunc(s.Container.VolumeMounts, func(m core.VolumeMount) bool { return m.Name == name }) {
			names = append(names, name)
		}
	}
	return names
}

// DataVolumes returns the names of the volumes that hold the member's database and WAL. It returns nil if several
// volumes could, and the pod's spec does not show which.
func (s *Starter) DataVolumes(set *apps.StatefulSet) (names []string) {
	if mounted := s.MountedClaims(set); len(mounted) == 1 && !s.mountsOtherStorage(set) {
		return mounted
	}
	dataDir, knowsData := s.etcdDir("data-dir", "ETCD_DATA_DIR")
	walDir, knowsWAL := s.etcdDir("wal-dir", "ETCD_WAL_DIR")
	if !knowsData || !knowsWAL || dataDir == "" {
		return nil
	}
	dirs := []string{dataDir, path.Join(dataDir, "member", "snap"), path.Join(dataDir, "member", "wal")}
	if walDir != "" {
		dirs = append(dirs, walDir)
	}
	for _, dir := range dirs {
		mount := s.mountContaining(dir)
		if mount == nil {
			return nil
		}
		names = append(names, mount.Name)
	}
	return names
}

// mountsOtherStorage reports whether the starter can write to lasting storage that no volumeClaimTemplate provides.
func (s *Starter) mountsOtherStorage(set *apps.StatefulSet) bool {
	return slices.ContainsFunc(set.Spec.Template.Spec.Volumes, func(v core.Volume) bool {
		isWritable := slices.ContainsFunc(s.Container.VolumeMounts, func(m core.VolumeMount) bool { return m.Name == v.Name && !m.ReadOnly })
		return isWritable && (v.HostPath != nil || v.PersistentVolumeClaim != nil)
	})
}

// etcdDir returns the absolute path that a setting of etcd names, or "" if it is not set.
func (s *Starter) etcdDir(flag, variable string) (dir string, isKnown bool) {
	c := &s.Container
	if FlagValue(c.Args, "config-file") != "" || FindVariable(c, "ETCD_CONFIG_FILE") != nil {
		return "", false
	}
	if dir := FlagValue(c.Args, flag); dir != "" {
		return dir, path.IsAbs(dir)
	}
	if v := FindVariable(c, variable); v != nil {
		return v.Value, path.IsAbs(v.Value)
	}
	return "", len(c.EnvFrom) == 0
}
