package lengthy

import (
	"os"
	"testing"
)

// Cases returns how many cases a long search tries: usually few, and all with ETCDINIT_SLOW=1. The stage
// slow finds the tests that call it, and shows the line that it logs.
func Cases(tb testing.TB, few, all int) int {
	tb.Helper()
	cases := few
	if os.Getenv("ETCDINIT_SLOW") != "" {
		cases = all
	}
	tb.Logf("%s tries %d of %d cases", tb.Name(), cases, all)
	return cases
}
