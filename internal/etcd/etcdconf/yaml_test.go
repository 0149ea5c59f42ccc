package etcdconf

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Work for each pair of keys would need thousands of allocations for each repetition.
func TestRepeatedKeysCostLinearWork(t *testing.T) {
	const repeats = 500
	const limit = 200.0 * repeats

	t.Run("in a file", func(t *testing.T) {
		allocations := testing.AllocsPerRun(1, func() {
			d, err := parseFile("etcd.yaml", []byte(strings.Repeat("name: a\n", repeats)))
			require.NoError(t, err)
			assert.Len(t, d.objections, repeats-1)
		})
		assert.Less(t, allocations, limit)
	})
	t.Run("in a line of a broken file", func(t *testing.T) {
		allocations := testing.AllocsPerRun(1, func() {
			text := "name: {" + strings.Repeat("k: 1, ", repeats) + "}\ndata-dir: /data\n["
			assert.Equal(t, "/data", dataDirByLines([]byte(text)))
		})
		assert.Less(t, allocations, limit)
	})
}
