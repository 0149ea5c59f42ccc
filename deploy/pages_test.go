package deploy

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// pages are the READMEs of this folder, by the folder's name.
func pages(t *testing.T) map[string]string {
	t.Helper()
	paths, err := filepath.Glob("*/README.md")
	if err != nil || len(paths) < 4 {
		t.Fatalf("pages %v: %v", paths, err)
	}
	texts := map[string]string{}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		texts[filepath.Dir(path)] = string(text)
	}
	return texts
}

// snippets are the YAML documents of a page.
func snippets(t *testing.T, text string) []any {
	t.Helper()
	var documents []any
	for _, match := range regexp.MustCompile("(?s)\n```yaml\n(.*?\n)```").FindAllStringSubmatch(text, -1) {
		decoder := yaml.NewDecoder(strings.NewReader(match[1]))
		for {
			var document any
			err := decoder.Decode(&document)
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Errorf("%v:\n%s", err, match[1])
				break
			}
			documents = append(documents, document)
		}
	}
	return documents
}

// What pages show as YAML is YAML, and the files that they name exist.
func TestSnippets(t *testing.T) {
	texts := pages(t)
	for _, path := range []string{"../README.md", "../docs/clients.md", "kubernetes/NETWORK.md"} {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		texts[path] = string(text)
	}
	file := regexp.MustCompile(`(?:^|[\s"'(])(deploy(?:/[\w.-]*\w)+)`)
	local := regexp.MustCompile(`(?:local: |contents_local: )([\w./-]*\w)`)
	read := 0
	for page, text := range texts {
		read += len(snippets(t, text))
		for _, match := range file.FindAllStringSubmatch(text, -1) {
			if _, err := os.Stat(filepath.Join("..", match[1])); err != nil {
				t.Errorf("%s: %v", page, err)
			}
		}
		for _, match := range local.FindAllStringSubmatch(text, -1) {
			if _, err := os.Stat(filepath.Join(page, match[1])); err != nil {
				t.Errorf("%s: %v", page, err)
			}
		}
	}
	if read < 8 {
		t.Errorf("only %d snippets found: the search is broken", read)
	}
}
