//go:build kubernetes

package kubernetes

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// These pages have the steps that all ways to deploy on Kubernetes share. In internal/repotest,
// TestCommandsOfPagesAreRun checks that these tests ask for each of their commands.
const (
	copyPage            = "docs/copy-from-snapshot.md"
	installPage         = "docs/install-kubernetes.md"
	operationsPage      = "docs/operations-kubernetes.md"
	recoveryPage        = "docs/recovery-kubernetes.md"
	troubleshootingPage = "docs/troubleshooting.md"
)

// page is a page of the manual whose commands are all run word for word. A block has the name from the comment
// "run: NAME" above it.
type page struct {
	path   string
	text   string
	blocks []pagetest.Block
	used   map[string]bool
}

// read reads one page, or joins several whose blocks and headings have different names.
func read(t testing.TB, paths ...string) *page {
	t.Helper()
	_, source := work(t)
	p := &page{path: strings.Join(paths, " with "), used: map[string]bool{}}
	for _, path := range paths {
		file := pagetest.Read(t, filepath.Join(source, path))
		p.text += file.Text
		p.blocks = append(p.blocks, file.Blocks...)
	}
	return p
}

func (p *page) find(t testing.TB, name string) *pagetest.Block {
	t.Helper()
	i := slices.IndexFunc(p.blocks, func(b pagetest.Block) bool { return b.Name == name })
	require.NotEqual(t, -1, i, "%s has no block %s", p.path, name)
	return &p.blocks[i]
}

// block returns the text of a block, without its last newline.
func (p *page) block(t testing.TB, name string) string {
	t.Helper()
	return p.find(t, name).Text
}

// run runs a block and returns the output.
func (p *page) run(t *testing.T, name string) string {
	t.Helper()
	p.used[name] = true
	out, err := sh(t, p.block(t, name))
	require.NoError(t, err, "the block %s of %s", name, p.path)
	require.NotContains(t, out, failureWord)
	return out
}

// runIn is run for the StatefulSet etcd in a namespace.
func (p *page) runIn(t *testing.T, ns, name string) {
	t.Helper()
	p.used[name] = true
	require.NotContains(t, must(t, "%s", inNamespace(ns, p.block(t, name))), failureWord)
}

// inNamespace rewrites a page's commands for the StatefulSet etcd in a namespace.
func inNamespace(ns, commands string) string {
	names := strings.NewReplacer("=NAMESPACE", "="+ns, "=STATEFULSET", "=etcd",
		"-n etcd ", "-n "+ns+" ", "--namespace etcd", "--namespace "+ns)
	return names.Replace(commands)
}

// snippet returns a YAML block, to which more lines can be appended.
func (p *page) snippet(t testing.TB, name string) string {
	t.Helper()
	return p.block(t, name) + "\n"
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

// elsewhere marks blocks that another test runs.
func (p *page) elsewhere(names ...string) {
	for _, name := range names {
		p.used[name] = true
	}
}

// complete fails for shell blocks that no test has run.
func (p *page) complete(t *testing.T) {
	t.Helper()
	for _, block := range p.blocks {
		if block.Info == "sh" && !p.used[block.Name] {
			t.Errorf("%s: nobody ran the commands under %q:\n%s", p.path, block.Heading, block.Text)
		}
	}
}
