package deploy

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// The complete manifest is the result of applying the guide's blocks to a plain StatefulSet.
func TestExampleManifestMatchesTheGuide(t *testing.T) {
	t.Parallel()
	example, err := os.ReadFile("kubernetes/example.yaml")
	require.NoError(t, err)
	template, err := os.ReadFile("testdata/plain-statefulset.yaml")
	require.NoError(t, err)
	etcdImage := regexp.MustCompile(`gcr\.io/etcd-development/etcd:\S+`).Find(example)
	plain := strings.ReplaceAll(string(template), "ETCD-IMAGE", string(etcdImage))
	arguments := strings.Join(regexp.MustCompile(`(?m)^ *- --.*\n`).FindAllString(plain, -1), "")
	values := strings.NewReplacer("ETCD-UID", "65532", "        # etcd's arguments\n", arguments)
	page := pagetest.Read(t, "../docs/add-to-statefulset.md")

	want := patched(t, plain, page.Block("service"), values.Replace(page.Block("init-container")))
	got := kustomizeFiles(t, map[string]string{
		"kustomization.yaml": "namespace: own\nresources: [example.yaml]\n",
		"example.yaml":       string(example),
	})

	require.Len(t, want, 2)
	assert.Equal(t, want, got)
}
