package testenv

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestIsolate(t *testing.T) {
	stays := map[string]bool{
		"ETCDCTL_ENDPOINTS": false, "ETCD_DATA_DIR": false, "ETCDINIT_ENDPOINTS": false, "ETCDINIT_MISSPELLED": false,
		"AWS_PROFILE": false, "KUBERNETES_SERVICE_HOST": false, "HELM_NAMESPACE": false, "HTTPS_PROXY": false, "no_proxy": false,
		"ETCDINIT_TEST_STAGE": true, "ETCDINIT_TEST_HOST_SEED": true, "GOPROXY": true,
	}
	for name := range stays {
		t.Setenv(name, "1")
	}
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	link := filepath.Join(dir, "link")
	require.NoError(t, os.Symlink(dir, link))
	t.Setenv("TMPDIR", link)
	t.Setenv("KUBECONFIG", "production.yaml")

	Isolate()

	for name, want := range stays {
		_, set := os.LookupEnv(name)
		assert.Equal(t, want, set, name)
	}
	assert.Equal(t, dir, os.TempDir())
	assert.Equal(t, os.DevNull, os.Getenv("KUBECONFIG"))
}
