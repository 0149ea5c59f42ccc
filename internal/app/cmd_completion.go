package app

import (
	"embed"
	"errors"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// The scripts ask the program itself for the possible words, so they are always up to date.
// The protocol is urfave/cli's --generate-bash-completion.
//
//go:embed completion
var completions embed.FS

func (a *app) completionCommand() command {
	return command{
		name:      "completion",
		usage:     "print a completion script for bash, zsh or fish",
		argsUsage: "bash|zsh|fish",
		description: `   source <(etcdinit completion bash)
   source <(etcdinit completion zsh)
   etcdinit completion fish | source`,
		complete:         func(*cli.Context) { fmt.Fprintln(a.Out, "bash\nzsh\nfish") },
		ignoresVariables: true,
		run: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return exit.Usage(errors.New("completion takes one shell: bash, zsh or fish"))
			}
			script, err := completions.ReadFile("completion/" + c.Args().First())
			if err != nil {
				return exit.Usage(fmt.Errorf("no completion for %q: bash, zsh or fish", c.Args().First()))
			}
			fmt.Fprint(a.Out, string(script))
			return nil
		},
	}
}
