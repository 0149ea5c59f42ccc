package app

import (
	"cmp"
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
	"github.com/etcdinit/etcdinit/internal/base/flagname"
	"github.com/etcdinit/etcdinit/internal/base/smallfile"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/hostconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// The files in IO.ConfigDir that the shipped units read.
const (
	hostConfigFile = "etcd.yaml"
	hostEnvFile    = "etcdinit.env"
)

// locationVariable names the location of etcdinit-snapshot.service.
const locationVariable = "SNAPSHOT_LOCATION"

// readHost gives a command the settings of this host, unless the caller has given others.
func (a *app) readHost(c *cli.Context) error {
	if !hasFlag(c, hostConfigName) {
		if a.command.hostFiles == hostFilesUnlessArgument && !c.Args().Present() {
			return a.readHostFiles(c)
		}
		return nil
	}
	inService, err := a.dropDefaultConfigFile(c)
	if err != nil {
		return err
	}
	if err := checkConfigFileForm(c); err != nil {
		return err
	}
	if path := c.String(hostConfigName); path != "" {
		return a.useChosenFile(c, path, inService)
	}
	if c.String("config-file") != "" || a.lookupEnv(configFileVariable) != "" {
		return nil
	}
	if a.hasEtcdSettings(c) {
		return nil
	}
	// A service's discovery source comes from etcdinit.env, so it belongs to this host's etcd.
	hasSource := c.String("discovery") != "" && !inService
	if a.command.hostFiles == hostFilesUnlessClusterGiven && (hasSource || len(endpoints(c)) > 0) {
		return nil
	}
	return a.readHostFiles(c)
}

// dropDefaultConfigFile unsets ETCD_CONFIG_FILE if it names an etcd.yaml that has no settings, or that
// another file was chosen over. The packaged services set that variable on every host.
func (a *app) dropDefaultConfigFile(c *cli.Context) (dropped bool, _ error) {
	if a.lookupEnv(configFileVariable) != a.ownConfigFile() {
		return false, nil
	}
	if c.String(hostConfigName) == "" && hasSettings(c, a.ownConfigFile()) {
		return false, nil
	}
	return true, a.adopt(c, map[string]string{configFileVariable: ""}, "")
}

// hasEtcdSettings reports whether the caller has given a setting of etcd.
func (a *app) hasEtcdSettings(c *cli.Context) bool {
	return slices.ContainsFunc(etcdconf.Flags(), func(f etcdconf.FlagInfo) bool {
		return c.IsSet(f.Name) || a.lookupEnv(etcdconf.Flag{Name: f.Name}.Variable()) != ""
	})
}

// readHostFiles configures a command as this host's etcd and units are configured. The caller's flags
// and variables take precedence over etcdinit.env, and that file over etcd's.
func (a *app) readHostFiles(c *cli.Context) error {
	var read []string
	var etcd *hostconf.File
	path := filepath.Join(a.ConfigDir, hostEnvFile)
	shared, sharedErr := a.readSharedSettings(c, path)
	if hasFlag(c, hostConfigName) {
		var err error
		etcd, err = a.findHostEtcd(c, shared)
		if err != nil {
			return err
		}
	}
	if etcd != nil {
		read = append(read, etcd.Path)
	}
	if sharedErr == nil {
		read = append(read, path)
	}
	if etcd != nil && etcd.Form == hostconf.Manifest {
		// A pod does not load etcdinit.env, so only the manifest tells what its start does.
		for _, f := range new(verifyOptions).forecastFlags() {
			delete(shared, variablesOf(f)[0])
		}
	}
	if err := a.adopt(c, a.applicable(c, shared), path); err != nil {
		return err
	}
	// A file that cannot be read may name another location, and a key to encrypt for.
	a.knowsHostLocation = sharedErr == nil || errors.Is(sharedErr, fs.ErrNotExist)
	a.onHost = len(read) > 0
	if a.onHost {
		a.log.Info("no configuration was given, so this host's is used", zap.Strings("files", read))
	}
	if etcd == nil {
		return nil
	}
	return a.adoptHostEtcd(c, etcd)
}

// readSharedSettings returns the variables of etcdinit.env. A file that cannot be read is a warning.
func (a *app) readSharedSettings(c *cli.Context, path string) (map[string]string, error) {
	file, err := readEnvFile(c, path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err != nil {
		exit.Message{
			Msg: "cannot read " + path + ", so its settings are not used", Details: []string{exit.Detail("error", err.Error())},
			Hints: []string{"run this command as root, or give the settings as flags"},
		}.Warn(a.log)
		return nil, err
	}
	if len(file.Warnings) > 0 {
		exit.Message{Msg: "check the syntax of " + path, Details: file.Warnings}.Warn(a.log)
	}
	return file.Variables, nil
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
		if name := flagname.FromVariable(variable); !slices.Contains(a.command.inherits, name) {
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
		delete(used, "ETCDINIT_"+flagname.ToVariable(name))
		delete(used, "ETCDCTL_"+flagname.ToVariable(name))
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
	if err := a.prepareOutput(c); err != nil { // the log gets the new secrets
		return err
	}
	for _, f := range c.Command.Flags {
		flag := f.Names()[0]
		names := variablesOf(f)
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

// locationArgument returns the only argument of a snapshot command, or else the location of this host's
// service. It is "" if there is no location or more than one.
func (a *app) locationArgument(c *cli.Context) string {
	if c.NArg() == 1 {
		return c.Args().First()
	}
	if c.NArg() > 1 || !a.knowsHostLocation {
		return ""
	}
	if a.onHost {
		return cmp.Or(a.lookupEnv(locationVariable), packagedLocation)
	}
	if _, err := os.Stat(packagedLocation); err == nil {
		return packagedLocation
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
