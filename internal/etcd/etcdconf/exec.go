package etcdconf

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// argument is one of etcd's flags in a command line: args[first:last].
type argument struct {
	Flag
	first, last int
}

// arguments finds etcd's flags in a command line whose first word is etcd, by the rules of
// Go's flag package: one dash or two, up to the first word that is not a flag. rest is the part
// that it cannot parse.
func arguments(args []string) (all []argument, rest []string) {
	i := min(1, len(args))
	for i < len(args) {
		word := args[i]
		if len(word) < 2 || word[0] != '-' || word == "--" {
			break
		}
		name, value, given := strings.Cut(strings.TrimPrefix(word[1:], "-"), "=")
		a := argument{Flag: Flag{name, value}, first: i, last: i + 1}
		k, known := allKeys()[name]
		known = known || name == "config-file"
		hasNext := i+1 < len(args)
		switch {
		case given:
		case k.kind == boolean, slices.Contains([]string{"version", "help", "h"}, name):
			a.Value = "true"
		case !known && (!hasNext || strings.HasPrefix(args[i+1], "-")): // a newer etcd may have this boolean flag
			a.Value = "true"
		case hasNext:
			a.Value = args[i+1]
			a.last = i + 2
		default:
			return all, args[i:]
		}
		all = append(all, a)
		i = a.last
	}
	return all, args[i:]
}

// CheckCommand refuses the command line of a wrapper that starts etcd: the settings for etcd would
// go to the wrapper. Such a command line does not begin with a flag of etcd, and has words that are not
// flags, or one-letter flags.
func CheckCommand(args []string) error {
	all, rest := arguments(args)
	if len(all) > 0 {
		if _, known := allKeys()[all[0].Name]; known || all[0].Name == "config-file" {
			return nil
		}
	}
	foreign := ""
	for _, a := range all {
		if len(a.Name) == 1 && a.Name != "h" && a.Name != "v" { // etcd accepts -v, and ignores it
			foreign = "-" + a.Name
		}
	}
	if len(rest) > 0 {
		foreign = rest[0]
	}
	if foreign == "" {
		return nil
	}
	return unparsed(args[0], foreign)
}

// unparsed is the error for a word of a command line at which etcd would exit.
func unparsed(program, word string) error {
	if strings.HasPrefix(word, "--") && word != "--" {
		return invalidf("etcd's command line: flag %s has no value", word)
	}
	return withHint(invalidf("the command after -- must be etcd with its flags"),
		fmt.Sprintf("if %s starts etcd, put it in front of etcdinit", program), fmt.Sprintf("%q is not a flag of etcd", word))
}

// ExecFlags reads an etcd command line (args[0] is etcd itself): its configuration file, and
// the flags that etcd knows. The error is for a word at which etcd would exit. The results then have
// the flags before that word.
func ExecFlags(args []string) (file string, flags []Flag, err error) {
	all, rest := arguments(args)
	known := allKeys()
	for _, a := range all {
		if a.Name == "config-file" {
			file = a.Value
		} else if _, ok := known[a.Name]; ok {
			flags = append(flags, a.Flag)
		}
	}
	if len(rest) > 0 && !slices.Equal(rest, []string{"--"}) {
		err = unparsed(args[0], rest[0])
	}
	return file, flags, err
}

// ExecArgs changes an etcd command line (args[0] is etcd itself) for the handoff. If there is
// a resolved configuration file, it replaces the command's own file. A flag with the same
// value as the handoff is removed, because etcd exits if a flag and a variable set the same
// thing. A flag with another value is an error, except at a restart, where it is removed, too.
func ExecArgs(h Handoff, args []string, resolved string) ([]string, error) {
	all, rest := arguments(args)
	want := h.settled()
	out := slices.Clone(args[:min(1, len(args))])
	for i, a := range all {
		value, ours := want[a.Name]
		if a.Name == "config-file" {
			ours = resolved != ""
		}
		if !ours && !strings.HasPrefix(a.Name, "discovery-") {
			out = append(out, args[a.first:a.last]...)
			continue
		}
		if h.Restart || !ours || h.replaces(a.Name) {
			continue
		}
		// Of a repeated flag, etcd takes the last.
		overridden := slices.ContainsFunc(all[i+1:], func(later argument) bool { return later.Name == a.Name })
		if same, err := sameSetting(a.Flag, value); err != nil {
			return nil, err
		} else if !same && !overridden {
			return nil, contradiction(a.Flag, value)
		}
	}
	if resolved != "" {
		out = append(out, "--config-file="+resolved)
	}
	return append(out, rest...), nil
}

// replaces reports whether the handoff replaces a flag without an error, as it does in a file.
func (h Handoff) replaces(flag string) bool {
	if slices.ContainsFunc(h.Overrides, func(f Flag) bool { return f.Name == flag }) {
		return true
	}
	return slices.Contains([]string{
		"config-file", "name", "initial-cluster-state", "initial-cluster",
		"discovery-srv", "discovery-srv-name", "discovery-fallback", "discovery-proxy",
		"listen-peer-urls", "listen-client-urls", "listen-client-http-urls", // the handoff has these only with --listen-self
	}, flag)
}

func sameSetting(f Flag, value string) (bool, error) {
	k, ok := allKeys()[f.Name]
	if !ok {
		return f.Value == value, nil
	}
	have, err := k.canonical(f.Value)
	if err != nil {
		return false, invalid("etcd's command line: flag --"+f.Name, err)
	}
	want, err := k.canonical(value)
	if k.kind == boolean {
		return (have == "true") == (want == "true"), err
	}
	return have == want, err
}

func contradiction(f Flag, value string) error {
	const where = "etcd's command line: flag --"
	switch {
	case strings.HasPrefix(f.Name, "discovery"):
		return withHint(invalidf("%s%s cannot be used with etcdinit", where, f.Name), "remove it", fmt.Sprintf("the value is %q", f.Value),
			"with this flag, an etcd that does not find its seeded directory would start its own cluster")
	case f.Name == "force-new-cluster":
		return refusedSettingError(f.Name, setting{f.Value, originFlag, where + f.Name})
	default:
		return withHint(invalidf("%s%s does not match this member", where, f.Name), "remove it, etcdinit sets it",
			fmt.Sprintf("the flag is %q", f.Value), fmt.Sprintf("this member is %q", value))
	}
}

// ArgsAndEnviron is the command line and the environment for etcd. resolved is the path that
// ResolvedFile was written to; it is needed if etcd has a configuration file, here or in its own
// command line or environment.
func (c *Config) ArgsAndEnviron(h Handoff, args, environ []string, resolved string) (argv, env []string, err error) {
	named, _, _ := ExecFlags(args) // etcd itself reports a word that it cannot parse
	named = cmp.Or(named, environMap(environ)["ETCD_CONFIG_FILE"])
	switch {
	case named != "" && named != c.File:
		return nil, nil, withHint(invalidf("etcd would read another configuration file than etcdinit"),
			"name the same file, or none, in etcd's command line and in ETCD_CONFIG_FILE",
			"etcd would read "+named, "etcdinit read "+cmp.Or(c.File, "none"))
	case c.File != "" && resolved == "":
		return nil, nil, withHint(invalidf("etcd reads a configuration file (%s) and so ignores variables and flags", c.File),
			"write the resolved file with --config-out")
	case c.File == "":
		resolved = ""
	}
	argv, err = ExecArgs(h, c.withoutOwnPeerURLs(args), resolved)
	if err != nil {
		return nil, nil, err
	}
	env = ExecEnv(h, environ)
	if c.File != "" {
		return argv, without(env, "ETCD_CONFIG_FILE"), nil
	}
	return argv, c.passFlags(h, argv, env), nil
}

// withoutOwnPeerURLs removes initial-advertise-peer-urls from etcd's command line if it is this
// configuration's value. That value was compared with discovery, and may be another spelling of the
// handoff's URL.
func (c *Config) withoutOwnPeerURLs(args []string) []string {
	all, _ := arguments(args)
	all = slices.DeleteFunc(all, func(a argument) bool { return a.Name != "initial-advertise-peer-urls" })
	if len(all) == 0 {
		return args
	}
	last := all[len(all)-1] // the one that etcd takes
	if same, _ := sameSetting(last.Flag, strings.Join(c.AdvertisePeerURLs, ",")); !same {
		return args
	}
	args = slices.Clone(args)
	for _, a := range slices.Backward(all) {
		args = slices.Delete(args, a.first, a.last)
	}
	return args
}

// passFlags passes on, as variables, what only our own command line has, and removes a
// variable if etcd's command line has the flag: etcd exits on both.
func (c *Config) passFlags(h Handoff, argv, env []string) []string {
	settled := h.settled()
	all, _ := arguments(argv)
	for _, a := range all {
		settled[a.Name] = a.Value
		env = without(env, variableName(a.Name))
	}
	for _, flag := range sortedKeys(c.settings) {
		_, done := settled[flag]
		if s := c.settings[flag]; !done && s.origin == originFlag && s.value != "" {
			env = append(without(env, variableName(flag)), variableName(flag)+"="+s.value)
		}
	}
	return env
}

func without(env []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(env), func(kv string) bool { return strings.HasPrefix(kv, name+"=") })
}

// flags are the settings of a handoff. Empty ones must be left out.
//
// "existing" is the safeguard: an etcd that does not find its seed exits, instead of electing
// itself leader of a new one-member cluster.
func (h Handoff) flags() []Flag {
	state := "existing"
	if h.Bootstraps {
		state = "new"
	}
	all := []Flag{
		{"name", h.Name},
		{"initial-advertise-peer-urls", strings.Join(h.AdvertisePeerURLs, ",")},
		{"advertise-client-urls", strings.Join(h.AdvertiseClientURLs, ",")},
		{"listen-peer-urls", strings.Join(h.ListenPeerURLs, ",")},
		{"listen-client-urls", strings.Join(h.ListenClientURLs, ",")},
		{"listen-client-http-urls", strings.Join(h.ListenClientHTTPURLs, ",")},
		{"data-dir", h.DataDir},
		{"initial-cluster", h.InitialCluster},
		{"initial-cluster-state", state},
	}
	return slices.DeleteFunc(append(all, h.Overrides...), func(f Flag) bool { return f.Value == "" })
}

// emptied are the settings with which etcd would search for a cluster on its own, or start
// one. To etcd, an empty variable counts as missing, so it cancels one from another
// EnvironmentFile.
func emptied() []string {
	return []string{
		"initial-cluster", "discovery", "discovery-srv", "discovery-srv-name", "discovery-proxy", "discovery-fallback",
		"discovery-endpoints", "discovery-token", "force-new-cluster",
	}
}

// settled has the value of each setting that the handoff decides, by flag name; "" for emptied
// ones.
func (h Handoff) settled() map[string]string {
	all := map[string]string{}
	for _, flag := range emptied() {
		all[flag] = ""
	}
	for _, f := range h.flags() {
		all[f.Name] = f.Value
	}
	return all
}

// EnvFile is the handoff in the syntax of systemd's EnvironmentFile, which a shell can read,
// too.
func EnvFile(h Handoff) []byte {
	var b bytes.Buffer
	for _, f := range h.flags() {
		b.WriteString(f.Variable() + "=" + quoteEnv(f.Value) + "\n")
	}
	for _, flag := range emptied() {
		if h.settled()[flag] == "" {
			b.WriteString(variableName(flag) + "=\n")
		}
	}
	return b.Bytes()
}

// CheckEnvFile refuses a handoff by environment variables if etcd has a configuration file: it
// would read none of them.
func (c *Config) CheckEnvFile() error {
	if c.File == "" {
		return nil
	}
	return withHint(invalidf("etcd ignores ETCD_* variables if it has a configuration file (%s)", c.File),
		"use --config-out instead, and start etcd with that file")
}

// quoteEnv quotes only if necessary, because not every reader of such files knows quotes.
// systemd and shells agree on these escapes.
func quoteEnv(value string) string {
	const plainChars = letters + digits + "._-:/,@%+=[]"
	if value != "" && strings.Trim(value, plainChars) == "" {
		return value
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "`", "\\`", "$", `\$`).Replace(value) + `"`
}

// ExecEnv is environ plus the handoff, without the variables that would make etcd search for a
// cluster.
func ExecEnv(h Handoff, environ []string) []string {
	env := environ
	for flag := range h.settled() {
		env = without(env, variableName(flag))
	}
	for _, f := range h.flags() {
		env = append(env, f.Variable()+"="+f.Value)
	}
	return env
}
