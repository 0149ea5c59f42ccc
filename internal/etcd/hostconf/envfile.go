package hostconf

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/envfile"
	"github.com/etcdinit/etcdinit/internal/base/shell"
)

// daemonArgs is the variable that Debian's unit appends to etcd's command line.
const daemonArgs = "DAEMON_ARGS"

func (f *File) readEnvFile(data []byte) error {
	file, err := envfile.Parse(data)
	if err != nil {
		return err
	}
	f.Warnings = file.Warnings
	return f.assign(file.Variables)
}

// Override applies the etcd settings of an environment file that the unit loads after f. As in systemd, a later
// assignment replaces an earlier one, even if it is empty. It does nothing unless f is an environment file.
func (f *File) Override(later map[string]string) error {
	if f.Form != EnvFile {
		return nil
	}
	assignments := maps.Clone(f.assignments)
	for name, value := range later {
		if isEtcdVariable(name) || name == daemonArgs {
			assignments[name] = value
		}
	}
	if err := f.assign(assignments); err != nil {
		return err
	}
	f.keepOnlyConfigFile()
	return nil
}

// assign derives the variables from the assignments of an environment file.
func (f *File) assign(assignments map[string]string) error {
	f.assignments = assignments
	f.Variables = maps.Clone(assignments)
	args, err := shell.Split(strings.NewReplacer("\r", " ", "\n", " ").Replace(f.Variables[daemonArgs]))
	if err == nil {
		err = f.addEtcdFlags(args)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", daemonArgs, err)
	}
	delete(f.Variables, daemonArgs)
	f.blank = !HasEtcdSettings(f.Variables)
	if strings.HasSuffix(filepath.ToSlash(f.Path), "/"+debianFile) {
		variables := debianDefaults()
		maps.Copy(variables, f.Variables)
		f.Variables = variables
	}
	return nil
}

// debianDefaults returns the variables that Debian's unit sets before it reads its file.
func debianDefaults() map[string]string {
	variables := map[string]string{"ETCD_DATA_DIR": "/var/lib/etcd/default"}
	if name, err := os.Hostname(); err == nil {
		variables["ETCD_NAME"] = name
	}
	return variables
}

// HasEtcdSettings reports whether one of the variables configures etcd.
func HasEtcdSettings(variables map[string]string) bool {
	for name, value := range variables {
		if isEtcdVariable(name) && value != "" {
			return true
		}
	}
	return false
}
