package app

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/app/systemd"
	"github.com/etcdinit/etcdinit/internal/base/shell"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/fixcmd"
	"github.com/etcdinit/etcdinit/internal/report/redact"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

// quickReplace is the --replace-after of a printed command. The operator who runs it has already
// decided that the data is lost.
const quickReplace = 10 * time.Second

// etcdStart says how etcd is started after this run. It is zero for a command that starts no member.
type etcdStart struct {
	command   []string // exec runs this command line.
	configOut string
	envFile   string
}

// etcdStart returns how etcd is started. command is etcd's command line, or nil for init.
func (o *startOptions) etcdStart(command []string) etcdStart {
	return etcdStart{command: command, configOut: o.configOut, envFile: o.envFile}
}

// repairCommands has what the messages of this run need to print commands.
func (a *app) repairCommands(c *cli.Context, etcd *etcdconf.Config, how etcdStart) fixcmd.Commands {
	return fixcmd.Commands{Etcd: etcd, Rerun: a.rerun(c, etcd, how), Flags: givenFlags(c, etcd), Pod: a.pod()}
}

// addJoinCommands adds the commands that repeat a start so that it joins a running cluster.
func (a *app) addJoinCommands(c *cli.Context, o *startOptions, how etcdStart, commands *fixcmd.Commands) {
	if len(commands.Rerun) == 0 || o.dryRun {
		return
	}
	commands.Join = a.startWith(c, commands.Etcd, how, setting{"if-running", string(decision.Join)})
	replace := []setting{{"if-running", string(decision.Replace)}, {"replace-after", quickReplace.String()}}
	if limit := o.discovery.timeout; limit > 0 && limit <= quickReplace {
		replace = append(replace, setting{"timeout", "1m"})
	}
	commands.Replace = a.startWith(c, commands.Etcd, how, replace...)
	switch decision.IfRunning(o.ifRunning) {
	case decision.Replace:
		commands.Replace.Run = commands.Rerun
		commands.Replace.Undo = nil
		commands.Join = commands.Replace
	case decision.Join:
		commands.Join = fixcmd.Start{Run: commands.Rerun}
	case decision.Refuse:
	}
}

// setting is a flag of etcdinit with its value.
type setting struct{ name, value string }

// startWith is the rerun with other settings. A systemd unit gets them through the environment of
// the service manager, unless the unit has a value of its own, which would win.
func (a *app) startWith(c *cli.Context, etcd *etcdconf.Config, how etcdStart, settings ...setting) fixcmd.Start {
	unit := a.unit()
	if unit == "" {
		return fixcmd.Start{Run: a.rerun(c, etcd, how, settings...)}
	}
	if c.IsSet("if-running") {
		return fixcmd.Start{}
	}
	return unitStart(unit, settings)
}

// rerun lists the commands that start this run and its etcd again. A container needs none, because it
// restarts automatically. A systemd service is restarted. Otherwise the commands are this command line
// with the settings, and etcd with its handoff.
func (a *app) rerun(c *cli.Context, etcd *etcdconf.Config, how etcdStart, settings ...setting) []string {
	if a.pod() || os.Getpid() == 1 {
		return nil
	}
	if unit := a.unit(); unit != "" {
		return []string{systemd.RestartNoBlock(unit)}
	}
	if len(a.args) == 0 {
		return nil
	}
	words := withSettings(a.words(), c.NArg(), settings)
	line := strings.Join(append(a.variables(), words...), " ")
	switch {
	case len(how.command) > 0:
		return []string{line + " &"}
	case how.configOut != "":
		return []string{line, "etcd --config-file " + shell.Word(how.configOut) + " &"}
	case how.envFile != "":
		env := how.envFile
		if !strings.Contains(env, "/") {
			env = "./" + env // Otherwise the shell searches PATH for the file.
		}
		script := shell.Word("set -a; . " + shell.Word(env) + "; exec etcd")
		start := append(a.variables(etcd.GivenAsFlags()...), "sh", "-c", script, "&")
		return []string{line, strings.Join(start, " ")}
	}
	return []string{line}
}

// withSettings adds flags to a command line that ends in the given number of arguments. They come
// after its other flags, because the last value of a flag wins.
func withSettings(words []string, arguments int, settings []setting) []string {
	end := max(len(words)-arguments, 1)
	if words[end-1] == "--" {
		end--
	}
	var flags []string
	for _, s := range settings {
		flags = append(flags, "--"+s.name+"="+s.value)
	}
	return slices.Concat(words[:end], flags, words[end:])
}

// words is this command line, quoted for a shell. A variable stands in the place of each secret.
func (a *app) words() []string {
	words := make([]string, 0, len(a.args))
	prefix := "ETCDINIT_"
	for i, arg := range redact.Args(a.args) {
		word := shell.Word(a.args[i])
		if arg.Secret() {
			name := envName(flagName(arg.Flag))
			if name == "" {
				name = "ARG" + strconv.Itoa(i)
			}
			word = reference(prefix + name)
			if arg.Joined {
				word = shell.Word(arg.Flag) + "=" + word
			}
		}
		if a.args[i] == "--" {
			// The prefix cannot be ETCD_, because etcd refuses a flag whose variable is set as well.
			prefix = "SECRET_"
		}
		words = append(words, word)
	}
	return words
}

// reference is a shell word for a variable. The command fails if the variable is not set, instead
// of running with another meaning.
func reference(variable string) string {
	return `"${` + variable + `:?set it to the value of this run}"`
}

// variables is an env command that sets this run's ETCD_* and ETCDINIT_* variables, which a human's
// shell lacks, and a variable for each of the flags. The shell must provide etcdinit's secrets.
// Other secrets, such as an image's ETCD_ROOT_PASSWORD, are left out.
func (a *app) variables(flags ...etcdconf.Flag) []string {
	set := map[string]string{} // The values are quoted for a shell.
	add := func(name, value string) {
		switch {
		case !redact.Setting(name, value):
			set[name] = shell.Word(value)
		case strings.HasPrefix(name, "ETCDINIT_"):
			set[name] = reference(name)
		}
	}
	for _, kv := range a.Environ {
		name, value, _ := strings.Cut(kv, "=")
		_, fromHost := a.hostVariables[name]
		isSetting := strings.HasPrefix(name, "ETCD_") || strings.HasPrefix(name, "ETCDINIT_")
		if isSetting && !fromHost {
			add(name, value)
		}
	}
	for _, f := range flags {
		add(f.Variable(), f.Value)
	}
	if len(set) == 0 {
		return nil
	}
	words := []string{"env"}
	for _, name := range slices.Sorted(maps.Keys(set)) {
		words = append(words, name+"="+set[name])
	}
	return words
}

// givenFlags are the flags that select the same etcd, source and node as this run does. This run
// may have read them from variables that a human's shell lacks.
func givenFlags(c *cli.Context, etcd *etcdconf.Config) string {
	var flags strings.Builder
	if etcd.File != "" {
		flags.WriteString(" --config-file " + shell.Word(etcd.File))
	}
	for _, f := range etcd.Given() {
		flags.WriteString(" --" + f.Name + "=" + shell.Word(f.Value))
	}
	given := c.LocalFlagNames()
	for _, f := range new(discoveryOptions).flags(0) {
		name := f.Names()[0]
		if !slices.Contains(given, name) || name == "timeout" {
			continue
		}
		values := []string{fmt.Sprint(c.Value(name))}
		if list, ok := c.Value(name).(cli.StringSlice); ok {
			values = list.Value()
		}
		for _, v := range values {
			word := shell.Word(v)
			if redact.Setting(name, v) {
				word = reference("ETCDINIT_" + envName(name))
			}
			flags.WriteString(" --" + name + "=" + word)
		}
	}
	return flags.String()
}
