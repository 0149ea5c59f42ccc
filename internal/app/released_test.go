package app

import (
	"fmt"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/testkit/golden"
)

// Each command keeps its flags, including hidden ones, and each flag keeps its type, aliases and variables.
// The flags that a command only passes on to etcd are in etcdconf's table of keys.
func TestReleasedCommandLine(t *testing.T) {
	program := new(app).cli()
	golden.Released(t, "../../api/released/flags.txt", commandLineNames(program.Name, program.Flags, program.Commands))
}

func commandLineNames(command string, flags []cli.Flag, subcommands []*cli.Command) []string {
	names := []string{command}
	for _, f := range flags {
		flag := command + " --" + f.Names()[0]
		names = append(names, flag+" <"+flagType(f)+">")
		for _, alias := range f.Names()[1:] {
			names = append(names, flag+" -"+alias)
		}
		for _, variable := range variablesOf(f) {
			names = append(names, flag+" $"+variable)
		}
	}
	for _, sub := range subcommands {
		for _, name := range sub.Names() {
			names = append(names, commandLineNames(command+" "+name, sub.Flags, sub.Subcommands)...)
		}
	}
	return names
}

// flagType returns "duration" for a *cli.DurationFlag, and so on.
func flagType(f cli.Flag) string {
	if lenient, ok := f.(*lenientFlag); ok {
		f = lenient.documentedFlag
	}
	name := strings.TrimPrefix(fmt.Sprintf("%T", f), "*cli.")
	return strings.ToLower(strings.TrimSuffix(name, "Flag"))
}
