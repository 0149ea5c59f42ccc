package app

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/suggest"
)

// unknownFlag returns the flag's name if err is the flag package's error for an unknown flag. That
// package has no error types.
func unknownFlag(err error) (name string, ok bool) {
	_, name, ok = strings.Cut(err.Error(), "flag provided but not defined: ")
	return strings.TrimLeft(name, "-"), ok
}

// suggestFlag returns a hint with a flag that is similar to an unknown one, or "".
func suggestFlag(err error, c *cli.Command) string {
	flag, ok := unknownFlag(err)
	if !ok {
		return ""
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

// suggestCommand returns a hint with a command that is similar to an unknown one, or "".
func (a *app) suggestCommand(given string) string {
	var names []string
	for _, c := range a.cli().Commands {
		names = append(names, c.Name)
	}
	if name := suggest.Closest(given, names); name != "" {
		return "did you mean " + name + "?"
	}
	return ""
}

// checkVariables refuses a variable whose value includes quotes, and an unknown variable of
// this program that is one letter off a known one.
func (a *app) checkVariables(c *cli.Context) error {
	const prefix = "ETCDINIT_"
	var names []string
	for _, f := range c.Command.Flags {
		if doc, ok := f.(cli.DocGenerationFlag); ok {
			for _, v := range doc.GetEnvVars() {
				names = append(names, strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(v, prefix), "_", "-")))
			}
		}
	}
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
			return usageWithHints("the value of "+name+" includes quotes", "remove the quotes; docker run --env-file keeps them in the value")
		}
		if !ours {
			continue
		}
		known := slices.Contains(names, strings.ToLower(strings.ReplaceAll(given, "_", "-")))
		if theirs := "ETCD_" + given; slices.Contains(ofEtcd, theirs) && !known && a.lookupEnv(theirs) == "" {
			return usageWithHints("no such variable: "+name, "did you mean "+theirs+"?")
		}
		right := prefix + envName(suggest.Closest(given, names))
		if right != prefix && right != name && a.lookupEnv(right) == "" {
			return usageWithHints("no such variable: "+name, "did you mean "+right+"?")
		}
	}
	return nil
}
