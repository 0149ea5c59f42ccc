package app

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// flagsFirst moves the arguments of the snapshot commands behind their flags, because urfave/cli
// reads no flag after the first argument. It returns other command lines as they are.
func flagsFirst(program *cli.App, args []string) []string {
	at := 1
	for at < len(args) && flagName(args[at]) != "" {
		at += flagWords(program.Flags, args[at])
	}
	if at+2 >= len(args) || args[at] != "snapshot" || args[len(args)-1] == "--generate-bash-completion" {
		return args
	}
	command := program.Command("snapshot").Command(args[at+1])
	if command == nil {
		return args
	}
	ordered, rest := slices.Clone(args[:at+2]), args[at+2:]
	var positional []string
	for len(rest) > 0 {
		n := flagWords(command.Flags, rest[0])
		switch {
		case rest[0] == "--":
			positional, n = append(positional, rest[1:]...), len(rest)
		case flagName(rest[0]) == "":
			positional = append(positional, rest[0])
		case n > len(rest):
			return append(ordered, rest...) // the parser reports the missing value
		default:
			ordered = append(ordered, rest[:n]...)
		}
		rest = rest[n:]
	}
	return slices.Concat(ordered, []string{"--"}, positional)
}

// flagWords is 2 if word is a flag whose value is the next word, and otherwise 1.
func flagWords(flags []cli.Flag, word string) int {
	for _, f := range flags {
		doc, ok := f.(cli.DocGenerationFlag)
		if ok && doc.TakesValue() && !strings.Contains(word, "=") && slices.Contains(f.Names(), flagName(word)) {
			return 2
		}
	}
	return 1
}
