package app

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/start/setup"
)

// readEtcdConfig reads etcd's configuration as etcd would. command is the etcd command line that will be run,
// or nil. Its flags count like flags of this program. readEtcdConfig fails only for a file that cannot be
// read. The caller decides what the result's Objections mean.
func (a *app) readEtcdConfig(c *cli.Context, command []string) (*etcdconf.Config, error) {
	file, flags, err := etcdSettings(c, command)
	hasConfigFile := file != "" || a.lookupEnv("ETCD_CONFIG_FILE") != ""
	objections := a.checkVariables(hasConfigFile)
	objections.Add(etcdconf.Fatal, err)
	etcd, err := etcdconf.Read(file, flags, a.Environ)
	if err != nil {
		// An objection, such as quotes around the file's name, may explain the error.
		return nil, cmp.Or(objections.RefusalAtLeast(etcdconf.Misleading), err)
	}
	etcd.Objections = append(objections, etcd.Objections...)
	a.dataDir = etcd.DataDir
	a.walDir = etcd.WALDir
	return etcd, nil
}

// strictEtcdConfig is readEtcdConfig for a command with which people check a configuration. Even a
// harmless mistake is an error.
func (a *app) strictEtcdConfig(c *cli.Context) (*etcdconf.Config, error) {
	etcd, err := a.readEtcdConfig(c, nil)
	if err != nil {
		return nil, err
	}
	return etcd, etcd.Objections.RefusalAtLeast(etcdconf.Harmless)
}

// memberEtcdConfig is readEtcdConfig for a command that works on this node's member and does not start it. A mistake
// that etcd tolerates is a warning, unless it may be the reason why the data directory has no member.
func (a *app) memberEtcdConfig(c *cli.Context) (*etcdconf.Config, error) {
	etcd, err := a.readEtcdConfig(c, nil)
	if err != nil {
		return nil, err
	}
	if err := setup.CheckMemberConfig(etcd); err != nil {
		return nil, err
	}
	a.warnOfObjections(etcd)
	return etcd, nil
}

// warnOfObjections turns the objections to a configuration into warnings.
func (a *app) warnOfObjections(etcd *etcdconf.Config) {
	for _, objection := range etcd.Objections {
		objection.Warning().Warn(a.log)
	}
	etcd.Objections = nil
	etcd.IgnoredDataDir = ""
}

// hasEntry reports whether a directory is known to contain a name.
func hasEntry(dir, name string) bool {
	_, err := os.Lstat(filepath.Join(dir, name))
	return err == nil
}

// etcdSettings returns etcd's configuration file and flags, from its command line and from this one.
func etcdSettings(c *cli.Context, command []string) (file string, flags []etcdconf.Flag, err error) {
	file, flags, err = etcdconf.ExecFlags(command)
	given := c.LocalFlagNames()
	for _, f := range etcdconf.Flags() {
		if !slices.Contains(given, f.Name) {
			continue
		}
		values := []string{c.String(f.Name)} // A boolean reads as "true" or "false".
		if urls, ok := c.Generic(f.Name).(*urlsFlag); ok {
			values = *urls
		}
		for _, value := range values {
			flags = append(flags, etcdconf.Flag{Name: f.Name, Value: value})
		}
	}
	flags = append(flags, givenPassthroughFlags(c)...)
	return cmp.Or(c.String("config-file"), file), flags, err
}
