package repotest

import (
	"testing"

	"github.com/etcdinit/etcdinit/internal/testkit/testenv"
)

// enterRoot runs a test in the project's root. TestMain cannot do that for all tests: Go's cache does not
// see its change of directory, and would watch the wrong files.
func enterRoot(t *testing.T) {
	t.Helper()
	t.Chdir("../..")
	testenv.DependOn(t, ".")
}
