package repotest

import (
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// pageGroup is a set of pages whose blocks have different names, with the tests that run them.
type pageGroup struct {
	pages   []string
	runners []string // glob patterns
}

// In these groups, several tests share a page, so none of them can tell whether every command has run.
var pageGroups = []pageGroup{
	{[]string{"README.md"}, []string{"e2e/manual_readme_test.go"}},
	{[]string{"deploy/compose/README.md"}, []string{"e2e/compose/run.sh"}},
	{
		[]string{"docs/hosts/README.md"},
		[]string{"e2e/manual_readme_test.go", "e2e/hosts/run.sh", "e2e/hosts/units.sh", "e2e/hosts/workstation.sh"},
	},
	{[]string{"docs/ansible.md"}, []string{"e2e/hosts/workstation.sh", "e2e/hosts/create.sh"}},
	{[]string{"docs/hosts/kubeadm.md", "docs/recovery-kubeadm.md"}, []string{"e2e/hosts/*.sh"}},
	{[]string{"docs/operations.md"}, []string{"e2e/manual_tasks_*", "e2e/manual_admin_test.go", "e2e/manual_peer_tls_test.go"}},
	{
		[]string{"docs/backup.md", "docs/recovery.md"},
		[]string{"e2e/manual_tasks_*", "e2e/manual_setups_test.go", "e2e/rescue_test.go", "e2e/systemd/production.sh"},
	},
	{[]string{"docs/operations-kubernetes.md", "docs/recovery-kubernetes.md"}, []string{"e2e/kubernetes/*_test.go"}},
	{[]string{"docs/troubleshooting.md"}, []string{"e2e/manual_troubleshooting_test.go", "e2e/kubernetes/base_test.go"}},
	{[]string{"docs/copy-from-snapshot.md"}, []string{"e2e/manual_copy_test.go"}},
	{[]string{"docs/clients.md"}, []string{"e2e/manual_*", "e2e/clients/*_test.go"}},
	{[]string{"plugins/README.md"}, []string{"e2e/systemd/plugin.sh"}},
	{[]string{"docs/security.md"}, []string{"e2e/manual_peer_port_test.go"}},
	{[]string{"deploy/helm/BITNAMI.md"}, []string{"deploy/chart_bitnami_test.go"}},
}

var pagesWithoutGroup = []string{
	// The stages kubernetes and systemd check that they have run all of these pages' commands.
	"deploy/helm/README.md", "deploy/kubernetes/README.md", "docs/install-kubernetes.md",
	"docs/add-to-statefulset.md", "docs/add-to-running-statefulset.md",
	"deploy/packages/README.md", "deploy/systemd/README.md", "docs/install-systemd.md", "docs/add-to-unit.md",
	// These pages' commands only build, test or release.
	"CONTRIBUTING.md", "e2e/README.md", "plugins/kubernetes/README.md",
}

func TestEveryPageWithCommandsHasTests(t *testing.T) {
	enterRoot(t)
	known := slices.Clone(pagesWithoutGroup)
	for _, group := range pageGroups {
		known = append(known, group.pages...)
	}
	var found []string
	for _, name := range files(t) {
		if path.Ext(name) == ".md" && len(pagetest.Read(t, name).All("sh")) > 0 {
			found = append(found, name)
		}
	}
	assert.ElementsMatch(t, known, found, "add a new page to pageGroups")
}

// A comment before each block of commands has the name by which a test asks for it, or "stages" for .ci/stages.
func TestCommandsOfPagesAreRun(t *testing.T) {
	enterRoot(t)
	for _, group := range pageGroups {
		requested := requestedBlocks(t, group.runners)
		for _, page := range group.pages {
			for _, block := range pagetest.Read(t, page).All("sh") {
				if block.Name == "stages" {
					wantInStages(t, block.Text)
					continue
				}
				assert.True(t, requested[block.Name], "%s: none of %s runs the block %q under %q", page, group.runners, block.Name, block.Heading)
				delete(requested, block.Name) // A test would never get a second block of that name.
			}
		}
	}
}

func wantInStages(t *testing.T, commands string) {
	t.Helper()
	stages := regexp.MustCompile(`\.cache/decoy sh -c '(.+)'`).ReplaceAllString(read(t, ".ci/stages"), "$1")
	for command := range strings.Lines(commands + "\n") {
		assert.Contains(t, stages, "\n\t"+command)
	}
}

// The kubectl plugin is a separate module, so go test ./... alone skips it.
func TestOneTestCommand(t *testing.T) {
	enterRoot(t)
	command := submatch(t, "README.md", `(?m)^(go test .*\n)`)
	assert.Contains(t, command, " -C cmd/kubectl-etcdinit ")
	assert.Contains(t, strings.ReplaceAll(read(t, "Makefile"), "$(GO)", "go"), "\t"+command)
	assert.Contains(t, read(t, ciWorkflow), "run: "+command)
}

// requestedBlocks returns the names of the blocks that the Go tests and scripts with these patterns ask for.
func requestedBlocks(t *testing.T, patterns []string) map[string]bool {
	t.Helper()
	requests := map[string]*regexp.Regexp{
		".go": regexp.MustCompile(`(?:Block\(|\brun\(|\.(?:run|runIn|block|script|forMember)\(t, (?:[\w."]+, )?)"([\w-]+)"`),
		".sh": regexp.MustCompile(`(?:\brun|\bset_up|\(\w*commands|(?:shows|block) "\$\w+") ([\w-]+)`),
	}
	requested := map[string]bool{}
	for _, pattern := range patterns {
		names, err := filepath.Glob(pattern)
		require.NoError(t, err)
		require.NotEmpty(t, names, pattern)
		for _, name := range names {
			for _, match := range requests[path.Ext(name)].FindAllStringSubmatch(read(t, name), -1) {
				requested[match[1]] = true
			}
		}
	}
	return requested
}

// A reader moves from the README's cluster to systemd. With another list, the members would have other names there.
func TestOneListOfMembers(t *testing.T) {
	enterRoot(t)
	const list = `(static:\?peer=[^']+)'`
	assert.Equal(t, submatch(t, "docs/install-systemd.md", list), submatch(t, "README.md", list))
}
