package app

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/envfile"
	"github.com/etcdinit/etcdinit/internal/base/smallfile"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// The files in IO.ConfigDir that the shipped units read.
const (
	hostConfigFile = "etcd.yaml"
	hostEnvFile    = "etcdinit.env"
)

// locationVariable names the location of etcdinit-snapshot.service.
const locationVariable = "SNAPSHOT_LOCATION"

// needsHostFiles reports whether the command has been given no configuration, so that it would fail
// without the host's files.
func (a *app) needsHostFiles(c *cli.Context) bool {
	switch a.command.hostFiles {
	case hostFilesUnlessArgument:
		return !c.Args().Present()
	case hostFilesUnlessClusterGiven:
		return len(endpoints(c)) == 0 && !a.isConfigured(c)
	case hostFilesUnlessConfigured:
		return !a.isConfigured(c)
	default:
		return false
	}
}

// isConfigured reports whether the caller has given a setting of etcd or a discovery source.
func (a *app) isConfigured(c *cli.Context) bool {
	given := func(name string) bool {
		return c.IsSet(name) || a.lookupEnv(etcdconf.Flag{Name: name}.Variable()) != ""
	}
	for _, f := range etcdconf.Flags() {
		if given(f.Name) {
			return true
		}
	}
	return given("config-file") || c.String("discovery") != ""
}

// readHostFiles configures a command as the units of this host are configured. The caller's flags
// and variables take precedence.
func (a *app) readHostFiles(c *cli.Context) error {
	configFile, envFile := filepath.Join(a.ConfigDir, hostConfigFile), filepath.Join(a.ConfigDir, hostEnvFile)
	var read []string
	file, err := readEnvFile(c, envFile)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		exit.Message{
			Msg: "cannot read " + envFile + ", so its settings are not used", Details: []string{exit.Detail("error", err.Error())},
			Hints: []string{"run this command as root, or give the settings as flags"},
		}.Warn(a.log)
	default:
		if len(file.Warnings) > 0 {
			exit.Message{Msg: "check the syntax of " + envFile, Details: file.Warnings}.Warn(a.log)
		}
		if err := a.adopt(c, a.applicable(c, file.Variables), envFile); err != nil {
			return err
		}
		read = append(read, envFile)
	}
	_, err = os.Stat(configFile)
	if hasFlag(c, "config-file") && a.lookupEnv("ETCD_CONFIG_FILE") == "" && !errors.Is(err, fs.ErrNotExist) {
		if err := c.Set("config-file", configFile); err != nil {
			return err
		}
		read = append([]string{configFile}, read...)
	}
	if a.onHost = len(read) > 0; a.onHost {
		a.log.Info("no configuration was given, so this host's is used", zap.Strings("files", read))
	}
	return nil
}

func readEnvFile(c *cli.Context, path string) (envfile.File, error) {
	data, err := smallfile.ReadWithin(c.Context, path, smallfile.Limit)
	if err != nil {
		return envfile.File{}, err
	}
	return envfile.Parse(data)
}

// applicable returns the variables of the host's file that the command uses. Of this program's settings,
// those are the ones that it inherits. Other variables stay: those of etcd, AWS and plugins, and
// misspelt ones, which are reported later.
func (a *app) applicable(c *cli.Context, variables map[string]string) map[string]string {
	var unused []string
	for _, variable := range knownVariables(c.App) {
		if name := settingName(variable); !slices.Contains(a.command.inherits, name) {
			unused = append(unused, name)
		}
	}
	given := func(name string) bool {
		_, from := a.accessSetting(c, name)
		return from != unset
	}
	// Credentials come from one place, so that root's password is never sent for another user.
	for _, group := range [][]string{loginSettings(), {"cert", "key"}, {"cacert"}} {
		if slices.ContainsFunc(group, given) {
			unused = append(unused, group...)
		}
	}
	if len(endpoints(c)) > 0 {
		unused = append(unused, "endpoints")
	}
	used := maps.Clone(variables)
	for _, name := range unused {
		delete(used, "ETCDINIT_"+envName(name))
		delete(used, "ETCDCTL_"+envName(name))
	}
	if a.lookupEnv("AWS_ACCESS_KEY_ID") != "" || a.lookupEnv("AWS_PROFILE") != "" {
		for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_PROFILE"} {
			delete(used, name)
		}
	}
	maps.DeleteFunc(used, func(name, value string) bool { return value == "" || a.lookupEnv(name) != "" })
	return used
}

// adopt adds the variables to those of this run, and sets the flags that they stand for.
func (a *app) adopt(c *cli.Context, variables map[string]string, path string) error {
	if a.hostVariables == nil {
		a.hostVariables = make(map[string]string)
	}
	maps.Copy(a.hostVariables, variables)
	a.Environ = slices.DeleteFunc(slices.Clone(a.Environ), func(kv string) bool {
		name, _, _ := strings.Cut(kv, "=")
		_, replaced := variables[name]
		return replaced
	})
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		a.Environ = append(a.Environ, name+"="+variables[name])
		if a.Setenv != nil {
			if err := a.Setenv(name, variables[name]); err != nil {
				return err
			}
		}
	}
	a.findSecrets()
	if err := a.prepare(c); err != nil { // the log gets the new secrets
		return err
	}
	for _, f := range c.Command.Flags {
		flag, names := f.Names()[0], variablesOf(f)
		i := slices.IndexFunc(names, func(name string) bool { return variables[name] != "" })
		if i < 0 || a.onCommandLine(flag) {
			continue
		}
		if err := c.Set(flag, variables[names[i]]); err != nil {
			return usageWithHints(path+": "+names[i]+" is not a valid value for --"+flag,
				"correct it there; as in systemd, a comment must have a line of its own")
		}
	}
	return nil
}

// locationArgument returns the only argument of a snapshot command, or else the location in the
// host's file. It is "" if there is no location or more than one.
func (a *app) locationArgument(c *cli.Context) string {
	switch {
	case c.NArg() == 1:
		return c.Args().First()
	case c.NArg() == 0 && a.onHost:
		return a.lookupEnv(locationVariable)
	}
	return ""
}

func hasFlag(c *cli.Context, name string) bool {
	return slices.ContainsFunc(c.Command.Flags, func(f cli.Flag) bool { return f.Names()[0] == name })
}

// variablesOf returns the names of a flag's variables, the one that takes precedence first.
func variablesOf(f cli.Flag) []string {
	if doc, ok := f.(cli.DocGenerationFlag); ok {
		return doc.GetEnvVars()
	}
	return nil
}
