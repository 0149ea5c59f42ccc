package app

import (
	"fmt"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/testkit/golden"
)

// The golden file lists each command and its flags, including hidden ones, with their types, aliases and variables.
// The flags that a command only passes on to etcd are in etcdconf's table of keys.
func TestReleasedCommandLine(t *testing.T) {
	program := new(app).cli()
	golden.CompareSet(t, "testdata/flags.golden", commandLineNames(program.Name, program.Flags, program.Commands))
}

func commandLineNames(command string, flags []cli.Flag, subcommands []*cli.Command) []string {
	names := []string{command}
	for _, f := range flags {
		words := []string{command, "--" + f.Names()[0], "<" + flagType(f) + ">"}
		for _, alias := range f.Names()[1:] {
			words = append(words, "-"+alias)
		}
		for _, variable := range variablesOf(f) {
			words = append(words, "$"+variable)
		}
		names = append(names, strings.Join(words, " "))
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
