package app

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/base/flagname"
)

// flagsFirst orders a command line as COMMAND [SUBCOMMAND] FLAGS ARGUMENTS, because urfave/cli reads
// no flag after the first argument, and does not pass a flag on to a subcommand. It does not
// change a command line that wraps another one.
func flagsFirst(program *cli.App, commands []command, args []string) []string {
	at := 1
	for at < len(args) && flagname.In(args[at]) != "" {
		at += flagWords(program.Flags, args[at])
	}
	if at+1 >= len(args) || findCommand(commands, args[at]).wrapsCommand || args[len(args)-1] == "--generate-bash-completion" {
		return args
	}
	current := program.Command(args[at])
	if current == nil {
		return args
	}
	known := slices.Clone(current.Flags)
	for _, sub := range current.Subcommands {
		known = append(known, sub.Flags...)
	}
	names := slices.Clone(args[:at+1])
	rest := args[at+1:]
	var flags, positional []string
	for len(rest) > 0 {
		n := flagWords(known, rest[0])
		switch {
		case rest[0] == "--":
			positional = append(positional, rest[1:]...)
			n = len(rest)
		case flagname.In(rest[0]) == "" && len(positional) == 0 && current.Command(rest[0]) != nil:
			names = append(names, rest[0])
			current = current.Command(rest[0])
		case flagname.In(rest[0]) == "":
			positional = append(positional, rest[0])
		case n > len(rest):
			return slices.Concat(names, flags, rest) // The parser reports the missing value.
		default:
			flags = append(flags, rest[:n]...)
		}
		rest = rest[n:]
	}
	if len(positional) > 0 && positional[0] != "help" && current.Action == nil {
		// The flags are left out, so that the error names the unknown subcommand.
		return slices.Concat(names, positional[:1])
	}
	return slices.Concat(names, flags, []string{"--"}, positional)
}

// flagWords is 2 if word is a flag whose value is the next word, and otherwise 1.
func flagWords(flags []cli.Flag, word string) int {
	for _, f := range flags {
		if other := asPassthroughFlag(f); other != nil && other.boolean {
			continue
		}
		doc, ok := f.(cli.DocGenerationFlag)
		if ok && doc.TakesValue() && !strings.Contains(word, "=") && slices.Contains(f.Names(), flagname.In(word)) {
			return 2
		}
	}
	return 1
}
