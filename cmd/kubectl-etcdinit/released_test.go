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
	core "k8s.io/api/core/v1"
	"k8s.io/cli-runtime/pkg/genericclioptions"
)

// releasedLines returns the lines of a list in api/released.
func releasedLines(t *testing.T, file string) []string {
	t.Helper()
	content, err := os.ReadFile("../../api/released/" + file)
	require.NoError(t, err)
	return strings.Split(strings.TrimSpace(string(content)), "\n")
}

// Add each new command and flag to the list. Never remove a line.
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
	walk(newRootCommand(flags, newConsole(nil, io.Discard, false /* isTerminal */)))
	slices.Sort(lines)
	assert.Equal(t, strings.Join(releasedLines(t, "kubectl.txt"), "\n"), strings.Join(lines, "\n"))
}

// A flag of init or exec must be accepted by each command that the plugin derives, or be in kindOfOwnFlag.
func TestOwnFlagsMatchEtcdinit(t *testing.T) {
	t.Parallel()
	released := releasedLines(t, "flags.txt")
	has := func(command, flag, detail string) bool {
		return slices.Contains(released, "etcdinit "+command+" --"+flag+" "+detail)
	}
	checked := 0
	for _, line := range released {
		words := strings.Fields(line)
		if len(words) != 4 || words[1] != "init" && words[1] != "exec" || !strings.HasPrefix(words[3], "<") {
			continue
		}
		flag, valueType := strings.TrimPrefix(words[2], "--"), words[3]
		checked++
		switch kind := kindOfOwnFlag(flag); {
		case flag == "dry-run", kind == droppedFlag: // A container with --dry-run would never start a member.
		case kind == 0:
			for _, command := range []string{"init", "inspect", "members", "rescue", "promote", "auth enable"} {
				assert.True(t, has(command, flag, valueType), "%s rejects --%s", command, flag)
			}
		default:
			assert.True(t, has("init", flag, "$"+variableOf(flag)), "--%s has no such variable", flag)
			assert.Equal(t, valueType == "<bool>", kind == boolFlag, flag)
			assert.Equal(t, valueType == "<stringslice>", kind == repeatedFlag, flag)
		}
	}
	assert.Greater(t, checked, 100)
}

// etcdinit ignores a variable that it does not know, so a misspelled one would silently do nothing.
func TestTaskVariablesExist(t *testing.T) {
	t.Parallel()
	released := releasedLines(t, "flags.txt")
	for command, stored := range map[string]task{"init": {container: restoreContainer}, "rescue": {container: recoverContainer}} {
		var container core.Container
		stored.store(&container)
		require.NotEmpty(t, container.Env)
		for _, variable := range container.Env {
			isRead := func(line string) bool {
				return strings.HasPrefix(line, "etcdinit "+command+" ") && strings.HasSuffix(line, " $"+variable.Name)
			}
			assert.True(t, slices.ContainsFunc(released, isRead), variable.Name)
		}
	}
}
