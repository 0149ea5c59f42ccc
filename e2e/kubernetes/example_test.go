//go:build kubernetes

package kubernetes

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestExampleManifest boots deploy/kubernetes/example.yaml with the commands of docs/add-to-statefulset.md.
func TestExampleManifest(t *testing.T) {
	const ns = "example"
	manual := readOwnPage(t)
	inParallel(t, 3)
	namespace(t, ns)
	manifest := filepath.Join(t.TempDir(), "example.yaml")
	example := withSmallRequests(must(t, "cat deploy/kubernetes/example.yaml"))
	require.NoError(t, os.WriteFile(manifest, []byte(example), 0o600))
	apply := manual.find(t, "apply")
	apply.Text = edit(t, apply.Text, "MANIFEST", manifest)

	manual.kubectl(t, ns, "apply")
	manual.kubectl(t, ns, "wait")

	manual.check(t, ns)
}
