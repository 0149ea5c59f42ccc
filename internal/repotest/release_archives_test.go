package repotest

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/lengthy"
)

// recordArguments stands in for the compiler and the SBOM generator. It writes its arguments to their output file.
const recordArguments = `#!/bin/sh
for argument; do
	case ${previous-} in -o | -output) echo "$GOOS/$GOARCH $*" >"$argument" ;; esac
	previous=$argument
done
`

func TestReleaseHasArchivesOfBothPrograms(t *testing.T) {
	enterRoot(t)
	lengthy.Skip(t)
	if runtime.GOOS != "linux" {
		t.Skip("tools/release requires GNU tar")
	}
	clone := t.TempDir()
	contents := map[string]string{
		"bin/go":                              recordArguments,
		"bin/cyclonedx-gomod/cyclonedx-gomod": recordArguments,
		"tools/build":                         "#!/bin/sh\n",
	}
	const releaseFiles = "LICENSE README.md CHANGELOG.md docs/upgrading.md deploy/helm/Chart.yaml tools/compile tools/release tools/version"
	for name := range strings.FieldsSeq(releaseFiles) {
		contents[name] = read(t, name)
	}
	for name, text := range contents {
		require.NoError(t, os.MkdirAll(filepath.Join(clone, filepath.Dir(name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(clone, name), []byte(text), 0o700))
	}
	sh := func(command string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", command)
		cmd.Dir = clone
		cmd.Env = []string{"PATH=" + clone + "/bin:" + os.Getenv("PATH"), "ETCDINIT_TOOLS_DIR=" + clone + "/bin", "REVISION=0123abc"}
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s\n%s", command, out)
		return string(out)
	}

	sh("tools/release")

	checksums := read(t, clone+"/dist/SHA256SUMS")
	for _, program := range []string{"etcdinit", "kubectl-etcdinit"} {
		release := program + "-v" + treeVersion(t)
		for _, platform := range []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64"} {
			archive := release + "-" + strings.Replace(platform, "/", "-", 1)
			assert.Contains(t, checksums, " "+archive+".tar.gz\n")
			compilation := sh("tar -xOzf dist/" + archive + ".tar.gz " + archive + "/" + program)
			assert.Contains(t, compilation, platform+" build -C cmd/"+program+" -trimpath ")
		}
		assert.Contains(t, checksums, " "+release+".cdx.json\n")
		assert.Contains(t, read(t, clone+"/dist/"+release+".cdx.json"), "/"+release+"-linux-amd64/"+program+"\n")
	}
}
