package simtest

import (
	"os"
	"strings"
	"testing"
)

// mutantsFile has a line "RULE => TEXT" for each mutant. TEXT is the invariant, such as "S2:", or the
// expectation of a script that the mutant must break.
const mutantsFile = "testdata/mutants.txt"

// WantBroken checks that the mutant of a rule broke what it should. Another error may be a fault of the
// simulation itself, and does not show that the rule is tested.
func WantBroken(t *testing.T, rule string, err error) {
	t.Helper()
	if err == nil {
		t.Fatal("nothing notices this mutant")
	}
	text, readErr := os.ReadFile(mutantsFile)
	if readErr != nil {
		t.Fatal(readErr)
	}
	found, _, _ := strings.Cut(err.Error(), "\n")
	for line := range strings.Lines(string(text)) {
		if want, ok := strings.CutPrefix(strings.TrimSpace(line), rule+" => "); ok {
			if !strings.Contains(found, want) {
				t.Errorf("the mutant must break %q, but the error is: %v", want, err)
			}
			return
		}
	}
	t.Errorf("%s has no line for this mutant: %s => %s", mutantsFile, rule, found)
}
