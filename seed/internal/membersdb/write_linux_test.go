package membersdb

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	bolt "go.etcd.io/bbolt"
)

// A mapped page beyond the end of its file raises SIGBUS, as one on a bad sector does.
func TestFaultInTheMemoryMapIsAnError(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "db")
	require.NoError(t, WriteEmpty(path))

	err := update(path, bolt.FreelistMapType, func(tx *bolt.Tx) error {
		require.NoError(t, os.Truncate(path, 0))
		return buckets(tx)
	})

	assert.ErrorContains(t, err, "write "+path)
}
