package execplugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/phrase"
	"github.com/etcdinit/etcdinit/internal/pluginexec"
	"github.com/etcdinit/etcdinit/plugins"
)

// DefaultDirs returns the directories that are searched for plugins by default (rule 1.2 in
// plugins/README.md).
func DefaultDirs() []string {
	return []string{"/opt/etcdinit/plugins", "/usr/local/lib/etcdinit/plugins", "/usr/lib/etcdinit/plugins"}
}

// Find returns the absolute path of the named plugin, which is the first file with that name in dirs.
// It returns a *discovery.Error if there is no such file, or if the file must not be run.
func Find(dirs []string, name string) (string, error) {
	if !plugins.ValidName(name) {
		return "", &discovery.Error{
			Kind:  discovery.Config,
			Msg:   fmt.Sprintf("%q is no plugin name", hosturl.ExcerptName(name)),
			Hints: []string{"a name has 1 to 64 of a-z, 0-9, '.', '_', '-', the first a letter or a digit; never a path"},
		}
	}
	for _, dir := range orDefault(dirs) {
		path, err := filepath.Abs(filepath.Join(dir, name))
		if err != nil {
			return "", &discovery.Error{Kind: discovery.Plugin, Msg: "plugin " + name, Err: err}
		}
		if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
			continue
		}
		if err := pluginexec.Check(path); err != nil {
			return "", &discovery.Error{Kind: discovery.Plugin, Msg: "plugin " + name, Err: err}
		}
		return path, nil
	}
	return "", &discovery.Error{
		Kind: discovery.Plugin, Msg: fmt.Sprintf("plugin %s is not in %s", name, strings.Join(orDefault(dirs), ", ")),
		Details: []string{"there are: " + names(List(dirs))},
	}
}

// orDefault drops empty names: they would mean the working directory.
func orDefault(dirs []string) []string {
	dirs = slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool { return dir == "" })
	if len(dirs) == 0 {
		return DefaultDirs()
	}
	return dirs
}

func names(found []Found) string {
	found = slices.DeleteFunc(found, func(f Found) bool { return f.Err != nil || f.Shadowed })
	return phrase.List(found, ", ", func(f Found) string { return f.Name })
}

// Found describes a file in a plugin directory that has a valid plugin name.
type Found struct {
	Name string
	Path string
	// Shadowed reports whether an earlier directory contains a file with the same name.
	Shadowed bool
	// Err is the reason why the file must not be run, or nil if it may be run.
	Err error
}

// List returns all plugins in dirs, sorted by name. If several have the same name, the one that would
// be run comes first. A missing directory is treated as empty.
func List(dirs []string) []Found {
	var list []Found
	for _, dir := range orDefault(dirs) {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			list = append(list, Found{Path: dir, Err: err})
		}
		for _, e := range entries {
			if !plugins.ValidName(e.Name()) || e.IsDir() {
				continue
			}
			path, err := filepath.Abs(filepath.Join(dir, e.Name()))
			if err == nil {
				err = pluginexec.Check(path)
			}
			list = append(list, Found{
				Name: e.Name(), Path: path, Err: err,
				Shadowed: slices.ContainsFunc(list, func(f Found) bool { return f.Name == e.Name() }),
			})
		}
	}
	slices.SortStableFunc(list, func(a, b Found) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// Info sends an info request to the named plugin and returns the result.
func Info(ctx context.Context, name string, env discovery.Env) (plugins.Info, error) {
	p, err := opened(&url.URL{Scheme: "exec", Opaque: name}, env)
	if err != nil {
		return plugins.Info{}, err
	}
	return p.loadInfo(ctx)
}

// Call sends a single discover request to the plugin that source specifies. It returns the request and
// any output received, even if an error occurs. It does not check the parameters against the plugin's
// info.
func Call(ctx context.Context, source *url.URL, env discovery.Env) (Exchange, error) {
	p, err := opened(source, env)
	if err != nil {
		return Exchange{}, err
	}
	return p.exchange(ctx, p.request())
}

// opened opens a source with the checks and defaults of a registry.
func opened(source *url.URL, env discovery.Env) (*provider, error) {
	found, err := discovery.Registry{"exec": New}.Open(source.String(), env)
	p, _ := found.(*provider) // nil with an error
	return p, err
}
