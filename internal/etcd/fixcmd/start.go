package fixcmd

import (
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/flagname"
	"github.com/etcdinit/etcdinit/internal/base/shell"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
)

// Start is one start of this node with another --if-running. It is the zero value if a shell cannot
// change the settings of the run, as in a container.
type Start struct {
	Run []string // starts etcdinit and etcd
	// Undo takes the setting away again. It is empty unless a supervisor keeps the setting.
	Undo []string

	// Run is built from these.
	of            Invocation
	settings      []Setting
	statesVersion bool
}

// Start is the rerun with other settings. A systemd unit gets them through the environment of the service
// manager, so that its files stay unchanged. A value in those files would win.
func (i Invocation) Start(settings ...Setting) Start {
	if i.Unit == "" || len(settings) == 0 {
		return Start{Run: i.Rerun(settings...), of: i, settings: settings}
	}
	set := []string{"systemctl", "set-environment"}
	unset := []string{"systemctl", "unset-environment"}
	for _, s := range settings {
		variable := "ETCDINIT_" + flagname.ToVariable(s.Name)
		set = append(set, variable+"="+shell.Word(s.Value))
		unset = append(unset, variable)
	}
	run := strings.Join(set, " ") + " && " + RestartNoBlock(i.Unit)
	return Start{Run: []string{run}, Undo: []string{strings.Join(unset, " ")}, of: i, settings: settings}
}

// WithList returns the start with another value of initial-cluster. It fails, and returns the zero
// Start, unless the commands contain the configured value. They do not if a unit or a file has it.
func (s Start) WithList(configured, list string) (_ Start, ok bool) {
	if configured == "" {
		return Start{}, false
	}
	changed := s.of.withList(configured, list).Start(s.settings...)
	if s.statesVersion {
		changed = changed.withVersion()
	}
	if len(changed.Run) == 0 || changed.Run[0] == s.Run[0] {
		return Start{}, false
	}
	return changed, true
}

// withList replaces the value of initial-cluster in the arguments, the variables and etcd's flags.
func (i Invocation) withList(configured, list string) Invocation {
	const name = "initial-cluster"
	i.Args = slices.Clone(i.Args)
	for n, arg := range i.Args {
		flag, value, _ := strings.Cut(arg, "=")
		switch {
		case flagname.In(flag) == name && value == configured:
			i.Args[n] = flag + "=" + list
		case arg == configured && n > 0 && strings.TrimLeft(i.Args[n-1], "-") == name:
			i.Args[n] = list
		}
	}
	i.Environ = replaced(i.Environ, "ETCD_INITIAL_CLUSTER="+configured, "ETCD_INITIAL_CLUSTER="+list)
	i.EtcdStart.Flags = replaced(i.EtcdStart.Flags, etcdconf.Flag{Name: name, Value: configured}, etcdconf.Flag{Name: name, Value: list})
	return i
}

// replaced returns a copy of values with to in the place of each from.
func replaced[T comparable](values []T, from, to T) []T {
	values = slices.Clone(values)
	for i, value := range values {
		if value == from {
			values[i] = to
		}
	}
	return values
}

// WithVersion makes Join state etcd's version, which a node needs to join a cluster of etcd 3.4. A
// systemd unit states it already.
func (c Commands) WithVersion() Commands {
	c.Join = c.Join.withVersion()
	return c
}

func (s Start) withVersion() Start {
	if len(s.Run) > 0 && s.of.Unit == "" {
		s.statesVersion = true
		s.Run = slices.Clone(s.Run)
		if rerun := s.of.withoutVersion().Rerun(s.settings...); len(rerun) > 0 {
			s.Run = rerun
		}
		s.Run[0] = `ETCDINIT_ETCD_VERSION="$(etcd --version | sed -n 's/^etcd Version: //p')" ` + s.Run[0]
	}
	return s
}

// withoutVersion removes a version that could not be read. It would override the one that the command states.
func (i Invocation) withoutVersion() Invocation {
	i.Environ = slices.DeleteFunc(slices.Clone(i.Environ), func(kv string) bool { return strings.HasPrefix(kv, "ETCDINIT_ETCD_VERSION=") })
	var args []string
	for n := 0; n < len(i.Args); n++ {
		switch {
		case flagname.In(i.Args[n]) != "etcd-version":
			args = append(args, i.Args[n])
		case !strings.Contains(i.Args[n], "="):
			n++ // The next word is the value.
		}
	}
	i.Args = args
	return i
}

// Enter makes this node a voter of its running cluster, with Join or Replace. It returns nil for
// the zero Start.
func (c Commands) Enter(s Start) []string {
	if len(s.Run) == 0 || (c.Exec && len(s.Undo) == 0) { // exec promotes its learner
		return slices.Clone(s.Run)
	}
	return slices.Concat(s.Run, []string{c.Promote()}, s.Undo)
}
