package app

import (
	"fmt"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/shell"
)

// again lists the commands that start this run and its etcd again: the systemd service, if
// there is one; nothing, if a container restarts automatically; otherwise this command line,
// and etcd with its handoff.
func (a *app) again(c *cli.Context, etcd *etcdconf.Config, command []string) []string {
	if a.pod() || os.Getpid() == 1 {
		return nil
	}
	if list := a.restartOf(); list != nil {
		return list
	}
	if len(a.args) == 0 {
		return nil
	}
	again := strings.Join(append(a.variables(), a.words()...), " ")
	switch out, env := c.String("config-out"), c.String("env-file"); {
	case len(command) > 0:
		return []string{again + " &"}
	case out != "":
		return []string{again, "etcd --config-file " + shell.Word(out) + " &"}
	case env != "":
		if !strings.Contains(env, "/") {
			env = "./" + env // otherwise the shell searches PATH for it
		}
		return []string{again, strings.Join(append(a.variables(etcd.Given()...), "sh", "-c", shell.Word("set -a; . "+shell.Word(env)+"; exec etcd"), "&"), " ")}
	}
	return []string{again}
}

// words is this command line, quoted for a shell. A URL with parameters or a password may be
// secret, so its variable stands in its place.
func (a *app) words() []string {
	words, flag := make([]string, 0, len(a.args)), ""
	for _, arg := range a.args {
		name, value, joined := strings.Cut(arg, "=")
		switch {
		case strings.HasPrefix(arg, "-") && joined && secret(value):
			words = append(words, name+"="+reference(name))
		case secret(arg) && flag != "":
			words = append(words, reference(flag))
		default:
			words = append(words, shell.Word(arg))
		}
		flag = ""
		if strings.HasPrefix(arg, "-") && !joined {
			flag = arg
		}
	}
	return words
}

// secret reports whether a value is the URL of a web server with parameters or a password.
func secret(value string) bool {
	u, err := url.Parse(value)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && (u.RawQuery != "" || u.User != nil)
}

// reference is the variable of a flag, for a shell.
func reference(flag string) string {
	return `"${ETCDINIT_` + envName(strings.TrimLeft(flag, "-")) + `:?set it to the URL of this run}"`
}

// variables is an env command that sets this run's ETCD_* and ETCDINIT_* variables, which a human's
// shell lacks, and a variable for each of the flags. Passwords and secret URLs are left out.
func (a *app) variables(flags ...etcdconf.Flag) []string {
	set := map[string]string{}
	for _, kv := range a.Environ {
		name, value, _ := strings.Cut(kv, "=")
		if (strings.HasPrefix(name, "ETCD_") || strings.HasPrefix(name, "ETCDINIT_")) && name != "ETCDINIT_USER" && name != "ETCDINIT_PASSWORD" && !secret(value) {
			set[name] = value
		}
	}
	for _, f := range flags {
		set[f.Variable()] = f.Value
	}
	if len(set) == 0 {
		return nil
	}
	words := []string{"env"}
	for _, name := range slices.Sorted(maps.Keys(set)) {
		words = append(words, name+"="+shell.Word(set[name]))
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
	for _, f := range discoveryFlags() {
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
			if secret(v) {
				word = reference(name)
			}
			flags.WriteString(" --" + name + "=" + word)
		}
	}
	return flags.String()
}
