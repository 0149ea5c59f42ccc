package discovery_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/discovery"
)

// TestReadmes checks that the examples in the README of each provider are valid sources.
func TestReadmes(t *testing.T) {
	dirs, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	var seen []string
	for _, d := range dirs {
		if !d.IsDir() || slices.Contains([]string{"internal", "testdata"}, d.Name()) {
			continue
		}
		seen = append(seen, d.Name())
		t.Run(d.Name(), func(t *testing.T) {
			text, err := os.ReadFile(filepath.Join(d.Name(), "README.md"))
			if err != nil {
				t.Fatal(err)
			}
			_, section, _ := strings.Cut(string(text), "\n## Examples\n")
			examples := 0
			_, block, _ := strings.Cut(section, "```\n")
			block, _, _ = strings.Cut(block, "```")
			for source := range strings.Lines(block) {
				examples++
				if _, err := everything().Open(strings.TrimSpace(source), discovery.Env{}); err != nil {
					t.Errorf("example %s: %v", source, err)
				}
			}
			if examples == 0 {
				t.Error("no example")
			}
		})
	}
	if len(seen) < 3 {
		t.Errorf("providers %q", seen)
	}
}
