package app

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/base/suggest"
)

// unknownFlag returns the flag's name if err is the flag package's error for an unknown flag. That
// package has no error types.
func unknownFlag(err error) (name string, ok bool) {
	_, name, ok = strings.Cut(err.Error(), "flag provided but not defined: ")
	return strings.TrimLeft(name, "-"), ok
}

// suggestFlag returns a hint with a flag that is similar to an unknown one, or "".
func suggestFlag(err error, c *cli.Command, hints map[string]string) string {
	flag, ok := unknownFlag(err)
	if !ok {
		return ""
	}
	if hint, ok := hints[flag]; ok {
		return hint
	}
	var names []string
	for _, f := range c.Flags {
		names = append(names, f.Names()...)
	}
	if name := suggest.Closest(flag, names); name != "" {
		return "did you mean --" + name + "?"
	}
	return ""
}

// suggestUnit returns a hint for a duration without a unit, or "".
func suggestUnit(err error, c *cli.Command) string {
	var value, flag string
	if _, serr := fmt.Sscanf(err.Error(), "invalid value %q for flag -%s parse error", &value, &flag); serr != nil {
		return ""
	}
	flag = strings.TrimSuffix(flag, ":")
	for _, f := range c.Flags {
		if _, isDuration := f.(*cli.DurationFlag); isDuration && slices.Contains(f.Names(), flag) && strings.Trim(value, "0123456789") == "" {
			return fmt.Sprintf("did you mean --%s=%ss?", flag, value)
		}
	}
	return ""
}

// suggestCommand returns hints for an unknown command. It knows the commands that users of etcdctl
// and etcdutl try first.
func (a *app) suggestCommand(given string) []string {
	switch given {
	case "restore", "snapshot restore":
		return []string{
			"if all disks are empty, start every node with etcdinit exec --restore-snapshot LOCATION -- etcd …",
			`if a disk is left, see "The cluster has bad data" in docs/recovery.md, or keep its newer data with etcdinit rescue`,
		}
	case "status", "health", "endpoint", "alarm":
		return []string{"to check the cluster, run etcdinit members", "to check a snapshot, run etcdinit snapshot status"}
	case "backup", "save":
		return []string{"did you mean snapshot save?"}
	case "remove":
		return []string{"did you mean members remove?"}
	}
	var names []string
	for _, c := range a.cli().Commands {
		names = append(names, c.Name)
		for _, sub := range c.Subcommands {
			names = append(names, c.Name+" "+sub.Name)
		}
	}
	if name := suggest.Closest(given, names); name != "" {
		return []string{"did you mean " + name + "?"}
	}
	return nil
}
