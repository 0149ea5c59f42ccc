// Package golden compares text with generated files, and provides the switch that makes tests
// regenerate them. "make generate" runs every test that uses it.
package golden

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/diff"
)

// Update reports whether tests rewrite their generated files. "make generate" sets the variable.
func Update() bool { return os.Getenv("UPDATE_GENERATED") == "1" }

// Compare fails the test unless the file contains this text.
func Compare(tb testing.TB, path, got string) {
	tb.Helper()
	if Update() {
		if err := os.WriteFile(path, []byte(got), 0o600); err != nil {
			tb.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		tb.Fatal(err)
	}
	if string(want) != got {
		tb.Errorf("run make generate, and review the difference:\n%s", diff.Diff(path, want, "now", []byte(got)))
	}
}

// CompareSet is [Compare] for a file that lists each of the lines once, in sorted order.
func CompareSet(tb testing.TB, path string, lines []string) {
	tb.Helper()
	sorted := slices.Sorted(slices.Values(lines))
	Compare(tb, path, strings.Join(slices.Compact(sorted), "\n")+"\n")
}
