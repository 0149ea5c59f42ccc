package app

import (
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/base/suggest"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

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
	return regexp.MustCompile(names).MatchString(name) || (strings.HasSuffix(name, "_PORT") && strings.Contains(value, "://"))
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
// this program that is one letter off a known one.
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
		if value == "" || (!ours && !strings.HasPrefix(name, "ETCD_")) {
			continue
		}
		if isQuoted(value) {
			const hint = "remove the quotes; docker run --env-file keeps them in the value"
			objections.AddLost(name, usageWithHints("the value of "+name+" includes quotes", hint))
		}
		if !ours || slices.Contains(ofAnyCommand, given) || generatedVariable(name, value) {
			continue
		}
		if theirs := "ETCD_" + given; slices.Contains(ofEtcd, theirs) && a.lookupEnv(theirs) == "" {
			objections.AddLost(name, usageWithHints("no such variable: "+name, "did you mean "+theirs+"?"))
			continue
		}
		right := prefix + envName(suggest.Closest(given, names))
		if right != prefix && right != name && a.lookupEnv(right) == "" {
			objections.AddLost(name, usageWithHints("no such variable: "+name, "did you mean "+right+"?"))
		}
	}
	return objections
}

// isQuoted reports whether a value begins and ends with the same quote.
func isQuoted(value string) bool {
	if len(value) < 2 {
		return false
	}
	first := value[0]
	return (first == '"' || first == '\'') && value[len(value)-1] == first
}
