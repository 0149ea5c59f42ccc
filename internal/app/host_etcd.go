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

	"github.com/etcdinit/etcdinit/internal/base/shell"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/hostconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/setup"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
)

const (
	hostConfigName     = "host-config"
	hostConfigVariable = "ETCDINIT_HOST_CONFIG"
	configFileVariable = "ETCD_CONFIG_FILE"
)

func hostConfigFlag() cli.Flag {
	return &cli.StringFlag{
		Name:    hostConfigName,
		Usage:   "`FILE` that configures this host's etcd: its config file, a pod manifest or an environment file (default: search)",
		EnvVars: []string{hostConfigVariable},
	}
}

// host is the directory above ConfigDir, which has the files of other installers.
func (a *app) host() hostconf.Host { return hostconf.Host(filepath.Dir(a.ConfigDir)) }

// ownConfigFile is the configuration file of the shipped units.
func (a *app) ownConfigFile() string { return filepath.Join(a.ConfigDir, hostConfigFile) }

// findHostEtcd returns the file that configures this host's etcd, or nil if there is none. shared are
// the variables of etcdinit.env. The first matching row decides:
//
//	shared chooses a file                 that file
//	shared has ETCD_CONFIG_FILE           none, because that variable is used
//	etcd.yaml has settings                etcd.yaml
//	shared has endpoints or ETCD_*        none, because they describe the etcd
//	one file of another installer counts  that file
func (a *app) findHostEtcd(c *cli.Context, shared map[string]string) (*hostconf.File, error) {
	if path := shared[hostConfigVariable]; path != "" {
		return readChosenFile(c, path)
	}
	if shared[configFileVariable] != "" {
		return nil, nil //nolint:nilnil // a host need not have such a file
	}
	if hasSettings(c, a.ownConfigFile()) {
		return hostconf.Own(a.ownConfigFile()), nil
	}
	if hostconf.HasEtcdSettings(shared) || shared["ETCDINIT_ENDPOINTS"] != "" || shared["ETCDCTL_ENDPOINTS"] != "" {
		return nil, nil //nolint:nilnil // a host need not have such a file
	}
	file, err := hostconf.Find(c.Context, a.host().Paths()...)
	if several, ok := errors.AsType[*hostconf.AmbiguousError](err); ok {
		return nil, a.severalFiles(several)
	}
	if err != nil {
		return nil, unusableFile(err)
	}
	return file, nil
}

// hasSettings reports whether a file configures an etcd, or cannot be read to tell.
func hasSettings(c *cli.Context, path string) bool {
	file, err := hostconf.Find(c.Context, path)
	return file != nil || err != nil
}

// useChosenFile configures the command by the file that the caller has chosen. That file may describe
// a second etcd, so etcdinit.env does not apply.
func (a *app) useChosenFile(c *cli.Context, path string, inService bool) error {
	file, err := readChosenFile(c, path)
	if err != nil {
		return err
	}
	if setting := a.contradiction(c, file); setting != "" {
		return usageWithHints(setting+" contradicts "+path+", so it is unclear which etcd is meant",
			"remove that setting, or do without --"+hostConfigName+" and "+hostConfigVariable)
	}
	if a.command.writesLocation && !inService {
		if err := a.checkOwnLocation(c, path); err != nil {
			return err
		}
	}
	a.log.Info("using etcd's settings", zap.String("file", path))
	return a.adoptHostEtcd(c, file)
}

// contradiction names a setting of the caller that describes another etcd than the file does, or is "".
// A shell may still have the variables of the host's first etcd.
func (a *app) contradiction(c *cli.Context, file *hostconf.File) string {
	if path := c.String("config-file"); path != "" && path != file.Variables[configFileVariable] {
		return "--config-file"
	}
	for _, name := range etcdVariables() {
		if value := a.lookupEnv(name); value != "" && value != file.Variables[name] {
			return name
		}
	}
	return ""
}

// checkOwnLocation refuses to save a second etcd into the location of the host's first one. After two
// clusters have saved there in turn, no restore can choose a snapshot.
func (a *app) checkOwnLocation(c *cli.Context, chosen string) error {
	shared, _ := readEnvFile(c, filepath.Join(a.ConfigDir, hostEnvFile)) // without it, the defaults apply
	at, _ := snapstore.ParseLocation(c.Args().First())                   // the command reports the error
	if !sameLocation(at, cmp.Or(shared.Variables[locationVariable], packagedLocation)) {
		return nil
	}
	first, _ := a.findHostEtcd(c, shared.Variables) // a host with several files has no first etcd
	if first == nil || setup.SameFile(first.Path, chosen) {
		return nil
	}
	return usageWithHints(c.Args().First()+" is the location of the etcd in "+first.Path,
		"give the etcd in "+chosen+" a location of its own",
		"if both files describe the same etcd, do without --"+hostConfigName+" and "+hostConfigVariable)
}

// etcdVariables lists the variables of etcd that this program reads.
func etcdVariables() []string {
	names := []string{configFileVariable}
	for _, f := range etcdconf.Flags() {
		names = append(names, etcdconf.Flag{Name: f.Name}.Variable())
	}
	return names
}

func readChosenFile(c *cli.Context, path string) (*hostconf.File, error) {
	file, err := hostconf.Read(c.Context, path)
	if err != nil {
		return nil, unusableFile(err)
	}
	return file, nil
}

func unusableFile(err error) error {
	e := &exit.Error{
		Status: exit.Config, Reason: exit.ReasonConfiguration, Msg: "cannot read etcd's settings", Err: err,
		Hints: []string{"name another file with " + hostConfigVariable + ", or give etcd's flags or --endpoints"},
	}
	if errors.Is(err, fs.ErrPermission) {
		e.Hints = slices.Insert(e.Hints, 0, "run this command as root; a service needs the drop-in /usr/share/etcdinit/hosts/root.conf")
	}
	return e
}

func (a *app) severalFiles(several *hostconf.AmbiguousError) error {
	var details []string
	for _, path := range several.Paths {
		state := "has settings"
		if err := several.Errs[path]; err != nil {
			state = "cannot be read: " + err.Error()
		}
		details = append(details, exit.Detail(path, state))
	}
	return &exit.Error{
		Status: exit.Config, Reason: exit.ReasonConfiguration, Msg: "several files configure an etcd on this host", Details: details,
		Hints: []string{"choose one with the line " + hostConfigVariable + "=FILE in " + filepath.Join(a.ConfigDir, hostEnvFile) +
			", or with --" + hostConfigName + " FILE"},
	}
}

// adoptHostEtcd gives the command the settings of this file that it has not got already.
func (a *app) adoptHostEtcd(c *cli.Context, file *hostconf.File) error {
	if len(file.Warnings) > 0 {
		exit.Message{Msg: "some lines of " + file.Path + " may not be read as they are meant", Details: file.Warnings}.Warn(a.log)
	}
	if patch := a.host().UnappliedPatch(file); patch != "" {
		exit.Message{
			Msg:     "the kubeadm patch is installed, but etcd's manifest has lost the prefix",
			Details: []string{exit.Detail("patch", patch), exit.Detail("manifest", file.Path)},
			Note:    "This node neither replaces a lost disk nor restores. kubeadm drops the prefix in an upgrade without --patches.",
			Hints:   []string{"apply the patch again, as in \"Add the prefix\" in the manual's hosts/kubeadm.md"},
		}.Warn(a.log)
	}
	a.fromManifest = file.Form == hostconf.Manifest
	variables := a.applicable(c, settingsOf(c, file))
	if path := variables[configFileVariable]; path != "" {
		delete(variables, configFileVariable)
		if err := c.Set("config-file", path); err != nil {
			return err
		}
	}
	// etcd refuses a setting that is both a flag and a variable.
	for _, f := range etcdconf.Flags() {
		if c.IsSet(f.Name) {
			delete(variables, etcdconf.Flag{Name: f.Name}.Variable())
		}
	}
	return a.adopt(c, variables, file.Path)
}

// settingsOf returns the variables in the file that can matter to the command. Endpoints are left
// out, because the command begins at the etcd that the file describes.
func settingsOf(c *cli.Context, file *hostconf.File) map[string]string {
	used := etcdVariables()
	variables := maps.Clone(file.Variables)
	for _, f := range c.Command.Flags {
		if values := file.PrefixValues(f.Names()[0]); len(values) > 0 {
			addFlag(variables, f, values)
		}
	}
	maps.DeleteFunc(variables, func(name, _ string) bool {
		if strings.HasPrefix(name, "ETCD_") {
			return !slices.Contains(used, name)
		}
		isOurs := strings.HasPrefix(name, variablePrefix) || strings.HasPrefix(name, "ETCDCTL_")
		return !isOurs || strings.HasSuffix(name, "_ENDPOINTS") || name == etcdctlSRV
	})
	return variables
}

// addFlag stores the values of a repeated flag in that flag's variable. A flag without one is etcd's.
func addFlag(variables map[string]string, f cli.Flag, values []string) {
	name := etcdconf.Flag{Name: f.Names()[0]}.Variable()
	if names := variablesOf(f); len(names) > 0 {
		name = names[0]
	}
	variables[name] = values[len(values)-1]
	if _, isList := f.(*cli.StringSliceFlag); isList {
		variables[name] = strings.Join(values, ",")
	}
}

// checkConfigFileForm refuses a manifest or an environment file in place of etcd's configuration file.
// A pipe is not examined, because it can be read only once.
func checkConfigFileForm(c *cli.Context) error {
	path := c.String("config-file")
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil //nolint:nilerr // the command reports it when it reads the file
	}
	kind := ""
	switch hostconf.FormOf(c.Context, path) {
	case hostconf.ConfigFile:
		return nil
	case hostconf.Manifest:
		kind = "a pod manifest"
	case hostconf.EnvFile:
		kind = "an environment file"
	}
	return usageWithHints(path+" is "+kind+", and not etcd's configuration file",
		"in place of --config-file, give --"+hostConfigName+" "+shell.Word(path)+" or set "+hostConfigVariable)
}
