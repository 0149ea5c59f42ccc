package repotest

import (
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

const (
	ciWorkflow      = ".github/workflows/ci.yml"
	releaseWorkflow = ".github/workflows/release.yml"
)

// submatch returns the first group of a pattern that a file must contain.
func submatch(t *testing.T, name, pattern string) string {
	t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(read(t, name))
	require.NotNil(t, match, "%s lacks %s", name, pattern)
	return match[1]
}

// The last nightly run predicts the run for a tag only if both use the same Go version.
func TestFullStagesUseGoOfRelease(t *testing.T) {
	enterRoot(t)
	assert.Equal(t, submatch(t, releaseWorkflow, `go-version: ([\d.x]+)`), submatch(t, ciWorkflow, `GO_VERSION: (\S+)`))
}

// Go finds a version of a nested module by a tag that begins with the module's directory.
func TestKubectlPluginHasItsOwnTag(t *testing.T) {
	enterRoot(t)
	dir := submatch(t, "CONTRIBUTING.md", "`git tag -s (\\S+)/\\$\\(tools/version\\)`")
	require.Equal(t, "cmd/kubectl-etcdinit", dir)
	version := "v" + treeVersion(t)
	assert.Regexp(t, `^v1\.`, version, "from v2 on, the module's path must end with the major version")
	assert.Equal(t, directive(read(t, "go.mod"), "module")+"/"+dir, directive(read(t, dir+"/go.mod"), "module"))
	assert.Empty(t, directive(read(t, dir+"/go.mod"), "replace", "exclude"), "go install refuses such a module")

	var release struct {
		On map[string]struct{ Tags []string }
	}
	require.NoError(t, yaml.Unmarshal([]byte(read(t, releaseWorkflow)), &release))
	require.Len(t, release.On, 1)
	require.Len(t, release.On["push"].Tags, 1)
	// GitHub matches the whole name of the tag. In this pattern, only the dot differs from a regular expression.
	pattern := "^" + strings.ReplaceAll(release.On["push"].Tags[0], ".", `\.`) + "$"
	require.NotContains(t, pattern, "*")
	assert.Regexp(t, pattern, version)
	assert.NotRegexp(t, pattern, path.Join(dir, version))
}
