package app

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/base/flagname"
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

// unknownVariable is an ETCDINIT_* variable that no command reads.
type unknownVariable struct {
	name string
	// suggestion is the unset variable of this command or of etcd that name is a misspelling of, or "".
	suggestion string
	hint       string
}

func (v unknownVariable) warning() exit.Message {
	return exit.Message{Msg: "unknown variable " + v.name + " is ignored", Hints: []string{v.hint}}
}

// unknownVariables returns the variables of this program in environ that no command reads.
func unknownVariables(c *cli.Context, environ []string) (unknown []unknownVariable) {
	known := knownVariables(c.App)
	for _, kv := range environ {
		name, value, _ := strings.Cut(kv, "=")
		given, ours := strings.CutPrefix(name, variablePrefix)
		if !ours || value == "" || slices.Contains(known, given) || generatedVariable(name, value) {
			continue
		}
		v := unknownVariable{name: name, suggestion: suggestedVariable(c, given, environ)}
		v.hint = "the nearest name is " + cmp.Or(v.suggestion, variablePrefix+suggest.Nearest(given, known))
		if flag := flagname.FromVariable(given); hasFlag(c, flag) {
			v.hint = "give the flag --" + flag + " instead"
		}
		unknown = append(unknown, v)
	}
	return unknown
}

// suggestedVariable returns etcd's variable with the given name, or the command's variable that is one letter
// off. It returns "" if there is none, or if that variable is set, too. given has no prefix.
func suggestedVariable(c *cli.Context, given string, environ []string) string {
	isSet := func(name string) bool {
		return slices.ContainsFunc(environ, func(kv string) bool { return strings.HasPrefix(kv, name+"=") && kv != name+"=" })
	}
	theirs := "ETCD_" + given
	ofEtcd := theirs == "ETCD_CONFIG_FILE"
	for _, f := range etcdconf.Flags() {
		ofEtcd = ofEtcd || etcdconf.Flag{Name: f.Name}.Variable() == theirs
	}
	if ofEtcd && !isSet(theirs) {
		return theirs
	}
	var names []string
	for _, f := range c.Command.Flags {
		for _, v := range variablesOf(f) {
			names = append(names, flagname.FromVariable(strings.TrimPrefix(v, variablePrefix)))
		}
	}
	ours := variablePrefix + flagname.ToVariable(suggest.Closest(given, names))
	if ours == variablePrefix || ours == variablePrefix+given || isSet(ours) {
		return ""
	}
	return ours
}

// warnOfUnknownVariables warns of the variables that no command reads. A misspelt one may be refused, so its
// warning is held back. It is given at the end of a run that has not called checkVariables.
func (a *app) warnOfUnknownVariables(c *cli.Context) {
	for _, v := range unknownVariables(c, a.Environ) {
		if v.suggestion == "" {
			v.warning().Warn(a.log)
		} else {
			a.misspelt = append(a.misspelt, v)
		}
	}
}

// checkVariables objects to a variable whose value includes quotes, and to a misspelt one.
func (a *app) checkVariables(c *cli.Context) (objections etcdconf.Objections) {
	for _, kv := range a.Environ {
		name, value, _ := strings.Cut(kv, "=")
		if isQuoted(value) && (strings.HasPrefix(name, variablePrefix) || strings.HasPrefix(name, "ETCD_")) {
			const hint = "remove the quotes; docker run --env-file keeps them in the value"
			objections.AddLost(name, usageWithHints("the value of "+name+" includes quotes", hint))
		}
	}
	for _, v := range unknownVariables(c, a.Environ) {
		if v.suggestion != "" {
			objections.AddLost(v.name, usageWithHints("no such variable: "+v.name, "did you mean "+v.suggestion+"?"))
		}
	}
	a.misspelt = nil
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
