package app

import (
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/base/flagname"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// checkSwallowedFlag refuses a flag that has taken the next flag as its value, as happens after an unset
// variable of a shell or a unit. The run would lack the second flag, which may be --listen-self or
// --dry-run. args is the whole command line.
func checkSwallowedFlag(cmd command, flags []cli.Flag, args []string) error {
	flags = append(slices.Clip(flags), cli.HelpFlag)
	afterName := false
	for i := 1; i+1 < len(args) && args[i] != "--"; i++ {
		name := flagname.In(args[i])
		if name == "" {
			if afterName && cmd.wrapsCommand {
				return nil // The other program's command line begins here.
			}
			afterName = true
			continue
		}
		if flagWords(flags, args[i]) == 1 {
			continue
		}
		i++
		next := flagname.In(args[i])
		if next == "" || findFlag(flags, next) == nil {
			continue
		}
		// Stock etcd starts with such a command line, so its copy must not stop the member.
		if cmd.etcdFlagMayBeValue && isEtcdFlag(flags, name) && isEtcdFlag(flags, next) && next != "config-file" {
			continue
		}
		return exit.UsageWithHints(fmt.Sprintf("--%s has no value, and would take --%s as its value", name, next),
			"give --"+name+" a value, or remove it")
	}
	return nil
}

// findFlag returns the flag with this name or alias, or nil.
func findFlag(flags []cli.Flag, name string) cli.Flag {
	for _, f := range flags {
		if slices.Contains(f.Names(), name) {
			return f
		}
	}
	return nil
}

// isEtcdFlag reports whether a flag of the command is a setting of etcd.
func isEtcdFlag(flags []cli.Flag, name string) bool {
	return asPassthroughFlag(findFlag(flags, name)) != nil || findFlag(etcdFlags(), name) != nil
}
