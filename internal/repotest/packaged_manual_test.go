package repotest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/lengthy"
)

func TestReleaseArchiveHasTheUpgradeSteps(t *testing.T) {
	enterRoot(t)
	assert.Regexp(t, `(?m)^\s*cp .* docs/upgrading\.md `, read(t, "tools/release"))
}

// The packages have all of docs. Each link leads to an installed page, or to another file of the repository.
func TestLinksOfPackagedManual(t *testing.T) {
	lengthy.Skip(t)
	enterRoot(t)
	root, err := filepath.Abs(".")
	require.NoError(t, err)
	manual := t.TempDir()
	out, err := exec.CommandContext(t.Context(), "go", "run", "./tools/genmanual", "v1.2.3", manual).CombinedOutput()
	require.NoError(t, err, "%s", out)
	assert.Contains(t, read(t, "deploy/packages/nfpm.yaml"), `/manual", dst: /usr/share/doc/etcdinit, type: tree}`)
	for _, name := range files(t) {
		if installed, inDocs := strings.CutPrefix(name, "docs/"); inDocs {
			assert.FileExists(t, filepath.Join(manual, installed))
		}
	}

	t.Chdir(manual)
	checkLinks(t, files(t))
	repositoryLink := regexp.MustCompile(`/blob/v1\.2\.3/([^#)]+)`)
	checked := 0
	for _, name := range files(t) {
		for _, match := range repositoryLink.FindAllStringSubmatch(read(t, name), -1) {
			checked++
			_, err := os.Stat(filepath.Join(root, match[1]))
			require.NoError(t, err, name)
			assert.NotRegexp(t, `^docs/`, match[1], name)
		}
	}
	assert.NotZero(t, checked, "links to the repository")
}
