package hostconf

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestImageVersion(t *testing.T) {
	for image, want := range map[string]string{
		"registry.k8s.io/etcd:3.6.5-0":                "3.6.5",
		"example.org:5000/etcd:v3.5.21@sha256:0123ab": "3.5.21",
		"example.org/etcd@sha256:0123ab":              "",
		"example.org/etcd:latest":                     "",
		"example.org/control-plane:v1.34.3":           "",
	} {
		f, err := parse("etcd.yaml", []byte(podWith("image: '"+image+"'")))
		require.NoError(t, err, image)
		assert.Equal(t, want, f.ImageVersion, image)
	}
}

func TestRepeatedKeyInAManifest(t *testing.T) {
	const repeats = 300
	var err error
	// A message for each pair of keys would need hundreds of allocations for each line.
	allocations := testing.AllocsPerRun(1, func() {
		_, err = parse("etcd.yaml", []byte(strings.Repeat("kind: Pod\n", repeats)))
	})
	assert.ErrorContains(t, err, "is there twice")
	assert.Less(t, allocations, 50.0*repeats)

	_, err = parse("etcd.yaml", []byte(podWith("resources: {cpu: 1, cpu: 2, cpu: 3}")))
	assert.NoError(t, err, "a part that is not read may repeat a key")
}
