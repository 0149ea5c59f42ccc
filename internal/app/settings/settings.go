package settings

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/envfile"
	"github.com/etcdinit/etcdinit/internal/base/flagname"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// Prefix begins the names of this program's variables, and etcdctlPrefix those of etcdctl.
const (
	Prefix        = "ETCDINIT_"
	etcdctlPrefix = "ETCDCTL_"
)

// Input is what the caller has given to a command.
type Input struct {
	Command   Command
	Args      []string // the whole command line
	Arguments []string // the command's positional arguments
	Flags     []Flag   // all flags of the command, also those that are not given
	Environ   []string
	// Dir and its parent have the host's files. With "", none are read.
	Dir string
	// KnownVariables names the variables of all commands, without their prefix.
	KnownVariables []string
	// EmptyDiskVariables are the variables that decide what a start does with an empty disk.
	EmptyDiskVariables []string
	// Log gets only the warning that a file system does not respond. It may be nil.
	Log *zap.Logger
}

// Command is what a command declares about its settings. The zero value takes nothing from the host.
type Command struct {
	Name      string
	HostFiles HostFiles
	// Inherits names the settings that may come from the host's files, spelt like flags.
	Inherits []string
	// HasLocation means that the argument is a snapshot location, and WritesLocation that the command
	// writes there.
	HasLocation    bool
	WritesLocation bool
	// TakesEtcdArguments means that the command also accepts the flags of etcd that are not in Input.Flags.
	TakesEtcdArguments bool
}

// Flag is a flag as the parser has read it from the command line and the caller's variables.
type Flag struct {
	Name      string
	Variables []string // the flag's variables, in the order of precedence
	List      bool     // whether the flag may be repeated, and commas separate the values in its variable
	Given     bool     // whether Values are not the default
	Values    []string // one value, unless the flag is a list
}

// Origin is the kind of place that a setting comes from. A higher one wins.
type Origin int

// The origins. A variable may be the caller's, or come from a file of the host.
const (
	Default Origin = iota
	FromEtcdctl
	FromVariable
	FromFlag
)

// Setting is a value with its origin.
type Setting struct {
	Value  string
	Origin Origin
	File   string // the host's file with the variable; "" if the caller gave the value
}

// HostValue is a value that a file of the host gives to a variable, to a flag, or to both.
type HostValue struct {
	File     string
	Variable string // the variable that gets the value, or ""
	Flag     string // the flag that gets the value, or ""
	Value    string
}

// Resolved has the settings of one run. The zero value has none.
type Resolved struct {
	// Environ has the caller's variables and those of the host's files.
	Environ []string
	// FromHost lists what the parser and the process's environment still lack, in the order to apply it.
	FromHost []HostValue
	// UsesHostFiles means that the caller gave no configuration, so that the host's is used.
	UsesHostFiles bool
	// FromManifest means that etcd's settings are those of a static pod.
	FromManifest bool
	// ImageVersion is the version of etcd in the static pod whose data this run restores, or "".
	ImageVersion string
	// Location is the only argument of a snapshot command, or else the location of the host's service. It
	// is "" if there is no location or more than one. In the restore of a static pod, it is the snapshot.
	Location string
	// MissedRestoreErr is an error if etcdinit.env names a restore that this run has not got, or if its content is unknown.
	MissedRestoreErr error
	// UnknownVariables are the variables of this program that no command reads.
	UnknownVariables []UnknownVariable
	// TooManyVariablesErr replaces UnknownVariables if they exceed their limit.
	TooManyVariablesErr error

	host  *files // nil if the host's files are not read
	typed []string
	flags []Flag
	notes []func(*zap.Logger)
}

// resolver is the state of Resolve. Each step sees the values that the earlier ones have adopted.
type resolver struct {
	Resolved
	in    Input
	files *files
	// mayUseHostLocation means that the command may use the host's location for snapshots.
	mayUseHostLocation bool
	// loadedByService contains the variables of etcdinit.env if this run is a packaged service, which loads that file.
	loadedByService map[string]string
}

// Resolve returns the settings of a command. After an error, only Log may be called on the result.
func Resolve(ctx context.Context, in Input) (Resolved, error) {
	return resolveWith(ctx, in, &files{dir: in.Dir, stat: os.Stat})
}

func resolveWith(ctx context.Context, in Input, host *files) (Resolved, error) {
	r := &resolver{
		Environ: in.Environ, typed: typedFlags(in.Args), flags: slices.Clone(in.Flags),
		in:    in,
		files: host,
	}
	if in.Dir != "" {
		r.host = host
		if err := r.readHost(ctx); err != nil {
			return Resolved{notes: r.notes}, err
		}
	}
	if in.Command.HasLocation {
		var err error
		r.Location, err = r.location(ctx)
		if err == nil && in.Dir != "" {
			err = r.readSnapshotSettings(ctx)
		}
		if err != nil {
			return Resolved{notes: r.notes}, err
		}
	}
	if in.Dir != "" && r.hasFlag(restoreFlag) {
		r.MissedRestoreErr = r.missedRestore(ctx)
	}
	r.UnknownVariables, r.TooManyVariablesErr = r.unknownVariables()
	return r.Resolved, nil
}

// Log reports which files were used, and what is wrong with them. Resolve does not log, because the
// logger must first know the secrets in Environ.
func (r *Resolved) Log(log *zap.Logger) {
	for _, note := range r.notes {
		note(log)
	}
}

// OnCommandLine reports whether a flag is on the command line, and does not come from a variable that may be
// set for all nodes.
func (r *Resolved) OnCommandLine(name string) bool { return slices.Contains(r.typed, name) }

// Get returns the value of a flag, or else of its ETCDINIT_* or ETCDCTL_* variable. The variables also
// count if the command lacks the flag.
func (r *Resolved) Get(name string) Setting {
	ours := Prefix + flagname.ToVariable(name)
	theirs := etcdctlPrefix + flagname.ToVariable(name)
	value := r.flagValue(name)
	// OnCommandLine misses the flags behind a value "--". Without a variable, a given value can only
	// be the flag's.
	onlyFlag := r.flag(name).Given && r.getenv(ours) == "" && r.getenv(theirs) == ""
	switch {
	case value != "" && (r.OnCommandLine(name) || onlyFlag):
		return Setting{Value: value, Origin: FromFlag}
	case r.getenv(ours) != "":
		return Setting{Value: cmp.Or(value, r.getenv(ours)), Origin: FromVariable, File: r.FileOf(ours)}
	case r.getenv(theirs) != "":
		return Setting{Value: cmp.Or(value, r.getenv(theirs)), Origin: FromEtcdctl, File: r.FileOf(theirs)}
	}
	return Setting{Value: value}
}

// FileOf returns the file of the host that a variable comes from, or "".
func (r *Resolved) FileOf(variable string) string {
	for _, v := range slices.Backward(r.FromHost) {
		if v.Variable == variable {
			return v.File
		}
	}
	return ""
}

// CallersEnviron is Environ without the variables that come from the host's files.
func (r *Resolved) CallersEnviron() []string {
	return slices.DeleteFunc(slices.Clone(r.Environ), func(kv string) bool {
		name, _, _ := strings.Cut(kv, "=")
		return r.FileOf(name) != ""
	})
}

func (r *resolver) warn(m exit.Message) {
	r.notes = append(r.notes, func(log *zap.Logger) { m.Warn(log) })
}

func (r *resolver) info(msg string, fields ...zap.Field) {
	r.notes = append(r.notes, func(log *zap.Logger) { log.Info(msg, fields...) })
}

func (r *Resolved) getenv(name string) string { return envfile.Get(r.Environ, name) }

// flag returns the zero Flag if the command has none of this name.
func (r *Resolved) flag(name string) Flag {
	for _, f := range r.flags {
		if f.Name == name {
			return f
		}
	}
	return Flag{}
}

func (r *Resolved) hasFlag(name string) bool { return r.flag(name).Name != "" }

// flagValue returns a flag's values that are not empty, separated by commas.
func (r *Resolved) flagValue(name string) string {
	values := slices.DeleteFunc(slices.Clone(r.flag(name).Values), func(value string) bool { return value == "" })
	return strings.Join(values, ",")
}

// typedFlags returns the names of the flags before "--".
func typedFlags(args []string) []string {
	var names []string
	for _, arg := range args {
		if arg == "--" {
			break
		}
		if name := flagname.In(arg); name != "" {
			names = append(names, name)
		}
	}
	return names
}
