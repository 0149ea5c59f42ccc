package main

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/cli-runtime/pkg/genericclioptions"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
)

// The golden file lists each command and its flags. make generate rewrites it.
func TestReleasedCommandLine(t *testing.T) {
	t.Parallel()
	var lines []string
	var walk func(*cobra.Command)
	walk = func(command *cobra.Command) {
		lines = append(lines, command.CommandPath())
		command.LocalFlags().VisitAll(func(f *pflag.Flag) {
			lines = append(lines, command.CommandPath()+" --"+f.Name+" <"+f.Value.Type()+">")
			if f.Shorthand != "" {
				lines = append(lines, command.CommandPath()+" --"+f.Name+" -"+f.Shorthand)
			}
		})
		for _, subcommand := range command.Commands() {
			walk(subcommand)
		}
	}
	flags := genericclioptions.NewConfigFlags(false /* usePersistentConfig */)
	walk(newRootCommand(flags, console.New(nil, io.Discard, false /* isTerminal */)))
	slices.Sort(lines)
	const golden = "testdata/flags.golden"
	got := strings.Join(lines, "\n") + "\n"
	if os.Getenv("UPDATE_GENERATED") == "1" {
		require.NoError(t, os.WriteFile(golden, []byte(got), 0o600))
	}
	want, err := os.ReadFile(golden)
	require.NoError(t, err)
	assert.Equal(t, string(want), got, "run make generate, and review the difference")
}
