package repotest

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// Each pattern that a page or an alert searches a log for needs a unit test that matches it against the message.
func TestLogGrepsHaveTests(t *testing.T) {
	enterRoot(t)
	var tests strings.Builder
	for _, name := range files(t) {
		if strings.HasSuffix(name, "/manual_grep_test.go") {
			tests.WriteString(read(t, name))
		}
	}
	readsLog := regexp.MustCompile(`journalctl | logs |/var/log/pods/`)
	checked := 0
	for _, grep := range pagetest.Greps(t) {
		printedByPage := grep.Pattern == "No old data"
		if !readsLog.MatchString(grep.Line) || printedByPage {
			continue
		}
		call := "pagetest.WantGrepMatch(t, " + strconv.Quote(grep.Pattern)
		assert.Contains(t, tests.String(), call, "%s: add this call to manual_grep_test.go in the message's package", grep.File)
		checked++
	}
	require.Positive(t, checked)
}
