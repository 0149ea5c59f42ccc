package etcdconf

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/smallfile"
	"github.com/etcdinit/etcdinit/internal/base/suggest"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// Load reads etcd's configuration as etcd itself would: from the file that a flag or
// ETCD_CONFIG_FILE names, otherwise from the flags and ETCD_* variables. Its errors are
// *exit.Error.
func Load(file string, flags []Flag, environ []string) (*Config, error) {
	env := lookup(environ)
	file = cmp.Or(file, env["ETCD_CONFIG_FILE"])
	given, err := givenSettings(flags, env)
	if err != nil {
		return nil, err
	}
	c := &Config{File: file, settings: map[string]setting{}}
	if file != "" {
		err = c.fromFile(given)
	} else if err = misspelt(env); err == nil {
		err = c.fromSettings(given)
	}
	if err != nil {
		return nil, err
	}
	if c.DefaultDataDir = c.DataDir == "" && c.Name != ""; c.DefaultDataDir {
		c.DataDir = c.Name + ".etcd"
	}
	if err := c.check(); err != nil {
		return nil, err
	}
	c.warnOfWildcards()
	return c, nil
}

// lookup is the environment as a map. If a name occurs twice, the first one counts, as in
// os.Getenv.
func lookup(environ []string) map[string]string {
	env := make(map[string]string, len(environ))
	for _, kv := range environ {
		name, value, ok := strings.Cut(kv, "=")
		if _, twice := env[name]; ok && !twice {
			env[name] = value
		}
	}
	return env
}

// givenSettings has the values of each setting by flag name: the flag's first, then the
// variable's. A flag that etcd does not have is refused.
func givenSettings(flags []Flag, env map[string]string) (map[string][]setting, error) {
	given := map[string][]setting{}
	known := allKeys()
	for _, f := range flags {
		k, ok := known[f.Name]
		if !ok {
			return nil, invalidf("flag --%s: etcd has no such flag", f.Name)
		}
		if k.kind == boolean && f.Value == "" {
			f.Value = "true"
		}
		given[f.Name] = []setting{{f.Value, "flag --" + f.Name}} // the last one counts
	}
	for name := range known {
		if v := env[variable(name)]; v != "" {
			given[name] = append(given[name], setting{v, "variable " + variable(name)})
		}
	}
	return given, nil
}

// misspelt refuses an unknown variable that is one letter off a known one, unless the known
// one is set, too.
func misspelt(env map[string]string) error {
	known := allKeys()
	names := append(slices.DeleteFunc(sortedKeys(known), func(name string) bool { return strings.HasPrefix(name, "!") }), "config-file")
	for _, name := range sortedKeys(env) {
		given, ours := strings.CutPrefix(name, "ETCD_")
		if !ours || env[name] == "" || strings.HasPrefix(env[name], "tcp://") { // Kubernetes sets ETCD_…_PORT for Services
			continue
		}
		flag := strings.ToLower(strings.ReplaceAll(given, "_", "-"))
		if flag == "ca-file" || flag == "peer-ca-file" { // their names in etcd 2
			if right := strings.Replace(flag, "ca-file", "trusted-ca-file", 1); env[variable(right)] == "" {
				return withHint(invalidf("variable %s: etcd 3 does not know it and ignores it", name), "its name is "+variable(right)+" now")
			}
			continue
		}
		if _, ok := known[flag]; ok || flag == "config-file" {
			continue
		}
		if right := suggest.Closest(flag, names); right != "" && env[variable(right)] == "" {
			return withHint(invalidf("variable %s: etcd does not know it and ignores it", name), "did you mean "+variable(right)+"?")
		}
	}
	return nil
}

// fromSettings reads flags and variables: a flag overrides its variable.
func (c *Config) fromSettings(given map[string][]setting) error {
	for _, name := range sortedKeys(given) {
		s := given[name][0]
		if s.value == "" && name != "initial-cluster-token" {
			continue // an empty flag is etcd's default
		}
		c.settings[name] = s
		k := allKeys()[name]
		if k.since == 0 || k.value != nil {
			continue
		}
		if _, err := k.canonical(s.value); err != nil && k.everywhere() {
			return invalid(s.place, err)
		} else if err != nil {
			c.Warnings = append(c.Warnings, s.place+": "+err.Error()+k.refusedBy())
		}
	}
	for _, k := range ownKeys() {
		s, ok := c.settings[k.flag]
		if !ok {
			continue
		}
		value, err := k.canonical(s.value)
		if err != nil {
			return invalid(s.place, err)
		}
		k.set(c, value)
	}
	return nil
}

// fromFile reads only the file's keys, and refuses different values in flags and variables.
func (c *Config) fromFile(given map[string][]setting) error {
	data, err := smallfile.ReadUpTo(c.File, maxFileSize)
	if err != nil {
		return invalid("read etcd's configuration file", err)
	}
	d, err := parseFile(c.File, data)
	if err != nil {
		return err
	}
	c.doc = data
	c.Warnings = d.warnings
	values := d.values()
	for _, k := range readKeys() {
		value := values[k.flag]
		if k.kind == integer && value == "0" || k.kind == boolean && value == "false" {
			value = "" // treated as absent
		}
		if value == "" && !d.has(k.yamlPath()) {
			continue
		}
		place := d.place(k.yamlPath())
		canonical, err := k.canonical(value)
		if err != nil {
			return invalid(place, err)
		}
		c.settings[k.flag] = setting{value, place}
		if k.value != nil {
			k.set(c, canonical)
		}
	}
	for path, k := range fileKeys() {
		if raw, given := d.raw[path]; given && !empty(raw) && k.flag != "" && k.value == nil { // perhaps by a merge, <<: *x
			c.settings[k.flag] = setting{textOf(raw), d.place(path)}
		}
	}
	return c.compare(given)
}

// compare refuses a flag or variable that etcd would ignore because of the file, unless it has
// the file's value (or etcd's default if the key is missing).
func (c *Config) compare(given map[string][]setting) error {
	for _, k := range readKeys() {
		for _, g := range given[k.flag] {
			want, err := k.canonical(g.value)
			if err != nil {
				return invalid(g.place, err)
			}
			s, inFile := c.settings[k.flag]
			if !inFile || s.value == "" && k.flag != "initial-cluster-token" {
				if want == k.fallback() || want == "" {
					continue
				}
				if k.path == "-" {
					return withHint(ignoredByFile(g), "remove it, or configure etcd without a file", c.File+" can have no key for it")
				}
				return withHint(ignoredByFile(g), "put it into the file, or remove it", c.File+" has no "+k.yamlPath())
			}
			have, err := k.canonical(s.value)
			if err != nil {
				return invalid(s.place, err)
			}
			if want != have && (!k.isPath() || filepath.Clean(want) != filepath.Clean(have)) {
				return withHint(ignoredByFile(g), "make them equal, or remove one", fmt.Sprintf("%s is %q", s.place, s.value))
			}
		}
	}
	return nil
}

// ignoredByFile is the refusal of a flag or variable that has no effect.
func ignoredByFile(s setting) *exit.Error {
	e := invalidf("with a configuration file, etcd ignores %s", s.place)
	e.Details = []string{fmt.Sprintf("%s is %q", s.place, s.value)}
	return e
}
