// Package podspec finds etcdinit in a pod template or a CronJob, and derives other containers from it. It defines
// Task, and checks whether a StatefulSet supports the plugin. It makes no requests.
package podspec

import (
	"cmp"
	"path"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
)

// Starter is the container of a pod that runs etcdinit init or etcdinit exec.
type Starter struct {
	// Container has the starter's own flags as variables, and etcd's flags as its only arguments.
	// Its command is the etcdinit program, or empty if that is the image's entrypoint.
	Container core.Container
	// Etcd is the container in which etcd runs. With exec, that is the starter itself.
	Etcd       core.Container
	etcdBinary string
	// TaskIndex is the place of a task among the init containers: as late as possible, but before the starter.
	TaskIndex int
}

// FindStarter returns nil if no container runs etcdinit init or etcdinit exec.
func FindStarter(spec *core.PodSpec) *Starter {
	initContainers := lists.Filter(spec.InitContainers, func(c core.Container) bool { return !IsTaskName(c.Name) })
	for i := range initContainers {
		if program, command, args := etcdinitCommand(&initContainers[i]); command == "init" {
			s := &Starter{Container: withFlagsAsVariables(&initContainers[i], program, args), TaskIndex: i}
			s.Etcd, s.etcdBinary = findEtcd(spec.Containers)
			return s
		}
	}
	for i := range spec.Containers {
		program, command, args := etcdinitCommand(&spec.Containers[i])
		dashes := slices.Index(args, "--")
		if command != "exec" || dashes < 0 || dashes == len(args)-1 {
			continue
		}
		s := &Starter{
			Container: withFlagsAsVariables(&spec.Containers[i], program, args[:dashes]),
			Etcd:      spec.Containers[i], etcdBinary: args[dashes+1], TaskIndex: len(initContainers),
		}
		// A flag such as --discovery has another meaning for etcd, so it must not become a variable.
		_, etcdArgs := extractFlags(args[dashes+2:], kindOfOwnFlag)
		s.Container.Args = append(s.Container.Args, etcdArgs...)
		// exec asks etcd for its version. init can do the same, but needs an absolute path.
		if FindVariable(&s.Container, VariableOf("etcd-version")) == nil && path.IsAbs(s.etcdBinary) {
			SetSetting(&s.Container, "etcd-version", s.etcdBinary)
		}
		return s
	}
	return nil
}

// etcdinitCommand splits the command line of a container that runs etcdinit. command is "" for any other container.
func etcdinitCommand(c *core.Container) (program []string, command string, args []string) {
	words := slices.Concat(c.Command, c.Args)
	isEntrypoint := len(c.Command) == 0 && strings.Contains(c.Name+c.Image, "etcdinit")
	switch {
	case len(words) > 0 && path.Base(words[0]) == "etcdinit":
		program = []string{words[0]}
		words = words[1:]
	case !isEntrypoint:
		return nil, "", nil
	}
	for len(words) > 0 && strings.HasPrefix(words[0], "-") { // Only --log-level and --log-format can precede the command.
		if !strings.Contains(words[0], "=") && len(words) > 1 {
			words = words[1:]
		}
		words = words[1:]
	}
	if len(words) == 0 {
		return nil, "", nil
	}
	return program, words[0], words[1:]
}

// withFlagsAsVariables copies what another etcdinit command needs from a container. It leaves out ports and probes.
func withFlagsAsVariables(c *core.Container, program, args []string) core.Container {
	flags, rest := extractFlags(args, kindOfOwnFlag)
	copied := core.Container{
		Name: c.Name, Image: c.Image, ImagePullPolicy: c.ImagePullPolicy, Command: program, Args: rest, WorkingDir: c.WorkingDir,
		Env: c.Env, EnvFrom: c.EnvFrom, VolumeMounts: c.VolumeMounts, SecurityContext: c.SecurityContext, Resources: c.Resources,
	}
	setAsVariables(&copied, flags)
	return copied
}

// findEtcd returns the container that runs etcd after etcdinit init, and etcd's binary in it.
func findEtcd(containers []core.Container) (etcd core.Container, binary string) {
	for i := range containers {
		words := slices.Concat(containers[i].Command, containers[i].Args)
		if len(words) > 0 && path.Base(words[0]) == "etcd" {
			return containers[i], words[0]
		}
	}
	named := slices.IndexFunc(containers, func(c core.Container) bool { return c.Name == "etcd" })
	return containers[max(named, 0)], "etcd"
}

// IsExec reports whether etcdinit runs in etcd's container.
func (s *Starter) IsExec() bool { return s.Container.Name == s.Etcd.Name }

// Derive returns a container that runs an etcdinit command with the member's settings, user and mounts.
func (s *Starter) Derive(name string, command ...string) core.Container {
	c := *s.Container.DeepCopy()
	c.Name = name
	c.Args = slices.Concat(command, c.Args)
	SetSetting(&c, "log-format", "json")
	SetSetting(&c, "log-level", "info")
	return c
}

// mountContaining returns the starter's mount that contains a file, or nil.
func (s *Starter) mountContaining(file string) *core.VolumeMount {
	var closest *core.VolumeMount
	for i := range s.Container.VolumeMounts {
		mount := &s.Container.VolumeMounts[i]
		if isWithin(file, mount.MountPath) && (closest == nil || len(mount.MountPath) > len(closest.MountPath)) {
			closest = mount
		}
	}
	return closest
}

// isWithin reports whether file is the directory dir, or is below it.
func isWithin(file, dir string) bool {
	return strings.HasPrefix(path.Clean(file)+"/", strings.TrimSuffix(path.Clean(dir), "/")+"/")
}

// MetricsPort returns where etcd serves /metrics and /health: at the port named metrics, or else at that of an HTTP probe.
// port is 0 if there is neither.
func (s *Starter) MetricsPort() (scheme string, port int32) {
	numberOf := func(port intstr.IntOrString) int32 {
		i := slices.IndexFunc(s.Etcd.Ports, func(p core.ContainerPort) bool { return p.Name == port.StrVal })
		if port.Type == intstr.String && i >= 0 {
			return s.Etcd.Ports[i].ContainerPort
		}
		return port.IntVal
	}
	port = numberOf(intstr.FromString("metrics"))
	for _, probe := range []*core.Probe{s.Etcd.ReadinessProbe, s.Etcd.LivenessProbe, s.Etcd.StartupProbe} {
		if probe != nil && probe.HTTPGet != nil && (port == 0 || port == numberOf(probe.HTTPGet.Port)) {
			return cmp.Or(strings.ToLower(string(probe.HTTPGet.Scheme)), "http"), numberOf(probe.HTTPGet.Port)
		}
	}
	return "http", port
}

// HasProbe reports whether the container becomes ready only once etcd responds.
func HasProbe(c *core.Container) bool { return c.ReadinessProbe != nil || c.StartupProbe != nil }
