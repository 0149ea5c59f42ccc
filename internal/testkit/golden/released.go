package golden

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// Released compares names with a file that has one released name in each line. The test fails for a name
// that only one side has. An update adds the new names to the file, and never removes one.
func Released(tb testing.TB, file string, names []string) {
	tb.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		tb.Fatal(err)
	}
	released := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' || r == '\r' })
	if lost := without(released, names); len(lost) > 0 {
		tb.Errorf("%s promises names that are gone. Restore them:\n%s", file, formatLines(lost))
		return
	}
	added := without(names, released)
	if len(added) == 0 {
		return
	}
	if !Update() {
		tb.Errorf("%s lacks these names. To promise them for good, run make generate:\n%s", file, formatLines(added))
		return
	}
	if err := os.WriteFile(file, []byte(formatLines(names)), 0o644); err != nil {
		tb.Fatal(err)
	}
}

// without returns the names that are not among the others.
func without(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}

// formatLines sorts the names, and prints each once.
func formatLines(names []string) string {
	sorted := slices.Sorted(slices.Values(names))
	return strings.Join(slices.Compact(sorted), "\n") + "\n"
}
