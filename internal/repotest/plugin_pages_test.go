package repotest

import (
	"path"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// pluginCommandLine is a command of the kubectl plugin that a page tells the reader to run.
type pluginCommandLine struct {
	page      string
	arguments string
}

// pluginCommandLines returns the commands that start with a flag. A mere name, such as
// "kubectl etcdinit restore", is included only if it is in a block of commands.
func pluginCommandLines(t *testing.T) []pluginCommandLine {
	t.Helper()
	command := regexp.MustCompile("(?m)^ *kubectl etcdinit ([^&|\n]+)|`kubectl etcdinit (-[^`]+)`")
	var lines []pluginCommandLine
	for _, name := range files(t) {
		if path.Ext(name) != ".md" {
			continue
		}
		for _, match := range command.FindAllStringSubmatch(read(t, name), -1) {
			lines = append(lines, pluginCommandLine{page: name, arguments: match[1] + match[2]})
		}
	}
	require.NotEmpty(t, lines)
	return lines
}

// With a default namespace, a reader who misses one edit would destroy a neighbouring cluster.
func TestDestructivePluginCommandsHaveNoDefaultNamespace(t *testing.T) {
	enterRoot(t)
	destructive := regexp.MustCompile(`\b(replace|recover|restore|cancel)\b|--compact`)
	checked := 0
	for _, line := range pluginCommandLines(t) {
		if !destructive.MatchString(line.arguments) {
			continue
		}
		checked++
		assert.Regexp(t, `^-n NAMESPACE `, line.arguments, line.page)
		assert.NotContains(t, line.arguments, "--yes", line.page)
	}
	assert.NotZero(t, checked)
}
