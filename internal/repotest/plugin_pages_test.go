package repotest

import (
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// pluginCommandLine is a command of the kubectl plugin that a page tells the reader to run.
type pluginCommandLine struct {
	page      string
	arguments string
}

// pluginCommandLines returns the commands in shell blocks, and those in running text that start with a flag.
// It leaves out a mere name, such as "kubectl etcdinit restore".
func pluginCommandLines(t *testing.T) []pluginCommandLine {
	t.Helper()
	inBlock := regexp.MustCompile(`kubectl etcdinit ([^&|\n]+)`)
	inText := regexp.MustCompile("`kubectl etcdinit (-[^`]+)`")
	var lines []pluginCommandLine
	for _, name := range files(t) {
		if path.Ext(name) != ".md" {
			continue
		}
		page := pagetest.Read(t, name)
		matches := inText.FindAllStringSubmatch(page.Text, -1)
		for _, block := range page.All("sh") {
			matches = append(matches, inBlock.FindAllStringSubmatch(block.Text, -1)...)
		}
		for _, match := range matches {
			lines = append(lines, pluginCommandLine{page: name, arguments: match[1]})
		}
	}
	require.NotEmpty(t, lines)
	return lines
}

// Most of these commands are in running text, where no test runs them.
func TestPagesUseExistingPluginCommands(t *testing.T) {
	enterRoot(t)
	existing := read(t, "cmd/kubectl-etcdinit/testdata/flags.golden")
	selection := regexp.MustCompile(`(-n|--statefulset) \S+`)
	placeholder := regexp.MustCompile(`\b[A-Z]+\b`)
	for _, line := range pluginCommandLines(t) {
		arguments := placeholder.ReplaceAllString(selection.ReplaceAllString(line.arguments, ""), "")
		words, flags, _ := strings.Cut(arguments, "--")
		command := strings.Join(strings.Fields("kubectl etcdinit "+words), " ")
		assert.Contains(t, existing, command+"\n", line.page)
		for flag := range strings.FieldsSeq(flags) {
			flag = strings.TrimPrefix(flag, "--")
			if flag != "help" {
				assert.Contains(t, existing, command+" --"+flag+" ", line.page)
			}
		}
	}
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
