package forecast

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

func TestManualGrepsForForecast(t *testing.T) {
	members := named("abc")
	node := Node{Stored: members, Configured: members, Self: members[0], Entry: members[0]}
	pagetest.WantGrepMatch(t, "if all disks are lost", For(node).Message)
}

func TestManualShowsLongestWarning(t *testing.T) {
	members := named("abc")
	node := Node{Stored: members[:1], Configured: members, Self: members[0], Entry: members[1], InDatabase: members[2:], Restore: "/b/"}
	node.Policy.FromInitialCluster = true
	warning := node.unjoinedMembers().Text()
	require.Contains(t, warning, "in a snapshot")
	require.Contains(t, warning, "first correct its peer URL")
	lines := strings.FieldsFunc(warning, func(r rune) bool { return r == '\n' }) // The journal drops empty lines.

	checked := 0
	for _, grep := range pagetest.Greps(t) {
		if grep.Pattern == "if all disks are lost" && strings.Contains(grep.Options, "-A") {
			assert.Contains(t, grep.Line, fmt.Sprintf("-A %d '%s' | tail -n %d", len(lines), grep.Pattern, len(lines)+1), grep.File)
			checked++
		}
	}
	assert.Positive(t, checked)
}
