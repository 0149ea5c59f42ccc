// Package hostconf finds and reads the file that configures this host's etcd. That is etcd's own
// configuration file, a static pod manifest, or an environment file of a systemd unit.
//
// Only a fixed list of files is searched. The process table is not, because a host may run several
// etcds, and any user can start a process with that name.
package hostconf

import (
	"bytes"
	"context"
	"fmt"
	"regexp"

	"github.com/etcdinit/etcdinit/internal/base/smallfile"
)

// Form is the syntax of a file that configures etcd.
type Form int

// The forms.
const (
	ConfigFile Form = iota // etcd's own YAML
	Manifest               // a static pod
	EnvFile                // systemd's EnvironmentFile=
)

// Flag is one flag of a command line, without its dashes.
type Flag struct{ Name, Value string }

// File is what a file says about this host's etcd.
type File struct {
	Path string
	Form Form
	// Variables are those that etcd and its prefix get. etcd's flags are among them as ETCD_* variables,
	// and its configuration file as ETCD_CONFIG_FILE. All paths are the host's.
	Variables map[string]string
	// Prefixed reports whether a manifest runs etcd behind "etcdinit exec", and PrefixFlags are the
	// flags of that command.
	Prefixed    bool
	PrefixFlags []Flag
	// ImageVersion is the version of etcd in the tag of a manifest's image, or "" if the tag has none.
	ImageVersion string
	// Warnings are about parts of the file that could not be used. They contain no secret.
	Warnings []string

	blank       bool              // the file has no settings for etcd
	assignments map[string]string // the lines of an environment file
}

// configFileVariable is etcd's variable for its configuration file.
const configFileVariable = "ETCD_CONFIG_FILE"

// sizeLimit is that of etcd's configuration file.
const sizeLimit = 1 << 20

// Read reads a file of any form.
func Read(ctx context.Context, path string) (*File, error) {
	data, err := smallfile.ReadWithin(ctx, path, sizeLimit)
	if err != nil {
		return nil, err
	}
	f, err := parse(path, data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

// Own describes an etcd by its configuration file, without reading that file.
func Own(path string) *File {
	return &File{Path: path, Form: ConfigFile, Variables: map[string]string{configFileVariable: path}}
}

// FormOf returns the form of a file. A file that cannot be read counts as a configuration file.
func FormOf(ctx context.Context, path string) Form {
	data, err := smallfile.ReadWithin(ctx, path, sizeLimit)
	if err != nil {
		return ConfigFile
	}
	return formOf(path, data)
}

// ExecFlagValues returns the values that the prefix has for a flag, in their order.
func (f *File) ExecFlagValues(name string) []string {
	var values []string
	for _, flag := range f.PrefixFlags {
		if flag.Name == name {
			values = append(values, flag.Value)
		}
	}
	return values
}

func parse(path string, data []byte) (*File, error) {
	f := &File{Path: path, Form: formOf(path, data), Variables: make(map[string]string)}
	var err error
	switch f.Form {
	case ConfigFile:
		f.Variables[configFileVariable] = path
		f.blank = onlyComments(data)
	case Manifest:
		err = f.readManifest(data)
	case EnvFile:
		err = f.readEnvFile(data)
	}
	if err != nil {
		return nil, err
	}
	f.keepOnlyConfigFile()
	return f, nil
}

// formOf recognises a form by the content. The path decides only for a file without a typical line, so
// that a damaged file gets the error of its own form.
func formOf(path string, data []byte) Form {
	data = plainLines(data)
	switch {
	case regexp.MustCompile(`(?m)(^|[{,])\s*"?(apiVersion|kind|containers)"?\s*:`).Match(data):
		return Manifest
	case regexp.MustCompile(`(?m)^[ \t]*(export[ \t]+)?(ETCD[A-Z]*_\w+|DAEMON_ARGS)[ \t]*=`).Match(data):
		return EnvFile
	case onlyComments(data) || regexp.MustCompile(`(?m)^[\s{]*"?[a-z-]+"?\s*:(\s|"|$)`).Match(data):
		return ConfigFile
	}
	return usualForm(path)
}

// plainLines decodes the text, and makes every line end in a line feed.
func plainLines(data []byte) []byte {
	return bytes.ReplaceAll(smallfile.DecodeText(data), []byte("\r"), []byte("\n"))
}

func onlyComments(data []byte) bool {
	for line := range bytes.Lines(plainLines(data)) {
		line = bytes.TrimSpace(line)
		if len(line) > 0 && line[0] != '#' && string(line) != "---" {
			return false
		}
	}
	return true
}

// keepOnlyConfigFile drops etcd's other settings if it has a configuration file, because etcd then
// ignores them.
func (f *File) keepOnlyConfigFile() {
	if f.Variables[configFileVariable] == "" {
		return
	}
	for name := range f.Variables {
		if isEtcdVariable(name) && name != configFileVariable {
			delete(f.Variables, name)
		}
	}
}
