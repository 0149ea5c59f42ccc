package hostconf

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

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
