package repotest

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/testenv"
)

var ownVariable = regexp.MustCompile(`ETCDINIT_\w+`)

func TestIsolateRemovesTheProgramsVariables(t *testing.T) {
	enterRoot(t)
	variables := ownVariable.FindAllString(read(t, "internal/app/testdata/flags.golden"), -1)
	require.Contains(t, variables, "ETCDINIT_ENDPOINTS")
	for _, name := range variables {
		assert.True(t, testenv.Removes(name), name)
	}
}

// Without its switch, a test would be skipped or shortened, and its stage would still pass.
func TestIsolateKeepsTheTestsSwitches(t *testing.T) {
	enterRoot(t)
	var switches []string
	for _, name := range []string{".ci/run", ".ci/stages", "Makefile", "e2e/README.md"} {
		switches = append(switches, ownVariable.FindAllString(read(t, name), -1)...)
	}
	lookup := regexp.MustCompile(`os\.(?:Getenv|LookupEnv)\("(ETCDINIT_\w+)"\)`)
	for _, name := range files(t) {
		if !strings.HasSuffix(name, ".go") {
			continue
		}
		for _, match := range lookup.FindAllStringSubmatch(read(t, name), -1) {
			switches = append(switches, match[1])
		}
	}
	require.Contains(t, switches, "ETCDINIT_K8S_DIR")
	for _, name := range switches {
		assert.False(t, testenv.Removes(name), name)
	}
}
