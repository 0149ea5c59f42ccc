package lengthy

import (
	"testing"

	"github.com/etcdinit/etcdinit/internal/testkit/ci"
)

// Cases returns how many cases a long search tries: usually few, and all in the stage slow.
// That stage runs every test that calls it, and shows the line that it logs.
func Cases(tb testing.TB, few, all int) int {
	tb.Helper()
	cases := few
	if ci.In(ci.Slow) {
		cases = all
	}
	tb.Logf("%s tries %d of %d cases", tb.Name(), cases, all)
	return cases
}
