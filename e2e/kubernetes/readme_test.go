//go:build kubernetes

package kubernetes

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// operationsPage has the steps that all ways to deploy on Kubernetes share.
const operationsPage = "docs/operations-kubernetes.md"

// page is a README whose commands are all run word for word.
type page struct {
	path   string
	text   string
	blocks map[string][]string // shell
	yaml   map[string][]string
	used   map[string]bool
}

// read splits a README into its shell and YAML blocks, by the heading above them.
func read(t *testing.T, path string) *page {
	t.Helper()
	_, source := work(t)
	p := &page{path: path, blocks: map[string][]string{}, yaml: map[string][]string{}, used: map[string]bool{}}
	file := pagetest.Read(t, filepath.Join(source, path))
	p.text = file.Text
	for _, b := range file.Blocks {
		switch b.Info {
		case "sh":
			p.blocks[b.Heading] = append(p.blocks[b.Heading], b.Text)
		case "yaml":
			p.yaml[b.Heading] = append(p.yaml[b.Heading], b.Text+"\n")
		}
	}
	return p
}

// run runs the n-th block under a heading and returns the output.
func (p *page) run(t *testing.T, title string, n int) string {
	t.Helper()
	if n >= len(p.blocks[title]) {
		t.Fatalf("%s: no block %d of commands under %q", p.path, n, title)
	}
	p.used[title+string(rune('0'+n))] = true
	out, err := sh(t, p.blocks[title][n])
	if err != nil {
		t.Fatalf("%s: the commands of %q failed: %v", p.path, title, err)
	}
	require.NotContains(t, out, failureWord)
	return out
}

// runIn is run for a cluster in another namespace than etcd.
func (p *page) runIn(t *testing.T, ns, title string, n int) {
	t.Helper()
	if n >= len(p.blocks[title]) {
		t.Fatalf("%s: no block %d of commands under %q", p.path, n, title)
	}
	require.NotContains(t, must(t, "%s", inNamespace(ns, p.blocks[title][n])), failureWord)
}

// inNamespace rewrites a page's commands for another namespace than etcd.
func inNamespace(ns, commands string) string {
	return strings.NewReplacer("NS=etcd", "NS="+ns, "-n etcd ", "-n "+ns+" ", "--namespace etcd", "--namespace "+ns).Replace(commands)
}

// snippet returns the n-th YAML block under a heading.
func (p *page) snippet(t *testing.T, title string, n int) string {
	t.Helper()
	if n >= len(p.yaml[title]) {
		t.Fatalf("%s: no block %d of YAML under %q", p.path, n, title)
	}
	return p.yaml[title][n]
}

// code returns the first inline code under a heading that begins with this text.
func (p *page) code(t *testing.T, title, start string) string {
	t.Helper()
	_, section, _ := strings.Cut(p.text, "# "+title+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	code := regexp.MustCompile("`" + regexp.QuoteMeta(start) + "[^`]*`").FindString(section)
	require.NotEmpty(t, code, "%s has no %s under %q", p.path, start, title)
	return strings.Trim(code, "`")
}

// value returns the NAME=VALUE that the text under a heading has for a flag or a value of the chart.
func (p *page) value(t *testing.T, title, name string) string {
	t.Helper()
	return p.code(t, title, name+"=")
}

// elsewhere marks a block that another test runs.
func (p *page) elsewhere(title string, n int) { p.used[title+string(rune('0'+n))] = true }

// complete fails for blocks that no test has run.
func (p *page) complete(t *testing.T) {
	t.Helper()
	for title, blocks := range p.blocks {
		for n, block := range blocks {
			if !p.used[title+string(rune('0'+n))] {
				t.Errorf("%s: nobody ran the commands under %q:\n%s", p.path, title, block)
			}
		}
	}
}
