package pagetest

import (
	"slices"
	"testing"
)

func TestParse(t *testing.T) {
	got := Parse("# One\n<!-- run: a -->\n```sh\n# comment\n\nb\n```\n## Two\n1. x\n   ```yaml\n   k:\n     v\n   ```\n")
	if want := []Block{{"One", "a", "sh", "# comment\n\nb"}, {"Two", "", "yaml", "k:\n  v"}}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
