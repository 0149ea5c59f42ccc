package app

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/base/suggest"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// unknownFlag returns the flag's name if err is the flag package's error for an unknown flag. That
// package has no error types.
func unknownFlag(err error) (name string, ok bool) {
	_, name, ok = strings.Cut(err.Error(), "flag provided but not defined: ")
	return strings.TrimLeft(name, "-"), ok
}

// suggestFlag returns a hint with a flag that is similar to an unknown one, or "".
func suggestFlag(err error, c *cli.Command, hints map[string]string) string {
	flag, ok := unknownFlag(err)
	if !ok {
		return ""
	}
	if hint, ok := hints[flag]; ok {
		return hint
	}
	var names []string
	for _, f := range c.Flags {
		names = append(names, f.Names()...)
	}
	if name := suggest.Closest(flag, names); name != "" {
		return "did you mean --" + name + "?"
	}
	return ""
}

// suggestUnit returns a hint for a duration without a unit, or "".
func suggestUnit(err error, c *cli.Command) string {
	var value, flag string
	if _, serr := fmt.Sscanf(err.Error(), "invalid value %q for flag -%s parse error", &value, &flag); serr != nil {
		return ""
	}
	flag = strings.TrimSuffix(flag, ":")
	for _, f := range c.Flags {
		if _, isDuration := f.(*cli.DurationFlag); isDuration && slices.Contains(f.Names(), flag) && strings.Trim(value, "0123456789") == "" {
			return fmt.Sprintf("did you mean --%s=%ss?", flag, value)
		}
	}
	return ""
}

// suggestCommand returns hints for an unknown command. It knows the commands that users of etcdctl
// and etcdutl try first.
func (a *app) suggestCommand(given string) []string {
	switch given {
	case "restore", "snapshot restore":
		return []string{
			"to restore a snapshot, start every node with an empty data directory and etcdinit exec --restore-snapshot LOCATION -- etcd …",
			"if a member's disk is left, it may be newer than the snapshot: see etcdinit rescue --help",
		}
	case "status", "health", "endpoint", "alarm":
		return []string{"to check the cluster, run etcdinit members", "to check a snapshot, run etcdinit snapshot status"}
	case "backup", "save":
		return []string{"did you mean snapshot save?"}
	case "remove":
		return []string{"did you mean members remove?"}
	}
	var names []string
	for _, c := range a.cli().Commands {
		names = append(names, c.Name)
		for _, sub := range c.Subcommands {
			names = append(names, c.Name+" "+sub.Name)
		}
	}
	if name := suggest.Closest(given, names); name != "" {
		return []string{"did you mean " + name + "?"}
	}
	return nil
}

// variablePrefix begins the names of this program's variables.
const variablePrefix = "ETCDINIT_"

// knownVariables returns the names of the variables of all commands, without their prefix.
func knownVariables(program *cli.App) []string {
	flags := slices.Clone(program.Flags)
	for _, c := range program.Commands {
		flags = append(flags, c.Flags...)
		for _, sub := range c.Subcommands {
			flags = append(flags, sub.Flags...)
		}
	}
	var names []string
	for _, f := range flags {
		for _, variable := range variablesOf(f) {
			if name, ours := strings.CutPrefix(variable, variablePrefix); ours {
				names = append(names, name)
			}
		}
	}
	return names
}

// generatedVariable reports whether Kubernetes sets this variable for a Service whose name begins
// with etcdinit, a printed command uses it in place of a secret argument, or it tells the tests where
// etcd is.
func generatedVariable(name, value string) bool {
	const names = `_SERVICE_(HOST|PORT(_\w+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?$|^ETCDINIT_(ARG\d+|TOOLS(_DIR)?)$`
	return regexp.MustCompile(names).MatchString(name) || strings.HasSuffix(name, "_PORT") && strings.Contains(value, "://")
}

// warnOfUnknownVariables warns of each ETCDINIT_* variable that no command reads.
func (a *app) warnOfUnknownVariables(c *cli.Context) {
	known := knownVariables(c.App)
	for _, kv := range a.Environ {
		name, value, _ := strings.Cut(kv, "=")
		given, ours := strings.CutPrefix(name, variablePrefix)
		if !ours || value == "" || slices.Contains(known, given) || generatedVariable(name, value) {
			continue
		}
		hint := "the nearest name is " + variablePrefix + suggest.Nearest(given, known)
		if flag := settingName(given); hasFlag(c, flag) {
			hint = "give the flag --" + flag + " instead"
		}
		exit.Message{Msg: "unknown variable " + name + " is ignored", Hints: []string{hint}}.Warn(a.log)
	}
}

// checkVariables objects to a variable whose value includes quotes, and to an unknown variable of
// this program that is one letter off a known one. A lost setting of this program is always misleading,
// because it may be the discovery source, the restore or the volume marker.
func (a *app) checkVariables(c *cli.Context) (objections etcdconf.Objections) {
	const prefix = variablePrefix
	var names []string
	for _, f := range c.Command.Flags {
		for _, v := range variablesOf(f) {
			names = append(names, settingName(strings.TrimPrefix(v, prefix)))
		}
	}
	ofAnyCommand := knownVariables(c.App)
	ofEtcd := []string{"ETCD_CONFIG_FILE"}
	for _, f := range etcdconf.Flags() {
		ofEtcd = append(ofEtcd, etcdconf.Flag{Name: f.Name}.Variable())
	}
	for _, kv := range a.Environ {
		name, value, _ := strings.Cut(kv, "=")
		given, ours := strings.CutPrefix(name, prefix)
		if value == "" || !ours && !strings.HasPrefix(name, "ETCD_") {
			continue
		}
		if last := len(value) - 1; last > 0 && value[0] == value[last] && (value[0] == '"' || value[0] == '\'') {
			severity := etcdconf.Misleading
			if !ours {
				severity = etcdconf.SeverityIfLost(name)
			}
			const hint = "remove the quotes; docker run --env-file keeps them in the value"
			objections.Add(severity, usageWithHints("the value of "+name+" includes quotes", hint))
		}
		if !ours || slices.Contains(ofAnyCommand, given) || generatedVariable(name, value) {
			continue
		}
		if theirs := "ETCD_" + given; slices.Contains(ofEtcd, theirs) && a.lookupEnv(theirs) == "" {
			objections.Add(etcdconf.Misleading, usageWithHints("no such variable: "+name, "did you mean "+theirs+"?"))
			continue
		}
		right := prefix + envName(suggest.Closest(given, names))
		if right != prefix && right != name && a.lookupEnv(right) == "" {
			objections.Add(etcdconf.Misleading, usageWithHints("no such variable: "+name, "did you mean "+right+"?"))
		}
	}
	return objections
}
