package backup

import (
	"bytes"
	"crypto/sha256"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Each read of the check fails in turn. The snapshot is then saved as unchecked, and not refused as damaged.
func TestCheckThatCannotReadKeepsTheSnapshot(t *testing.T) {
	snapshot := newWorld(t).snapshot
	for failing := 1; ; failing++ {
		reads := 0
		c := &checker{file: readerAtFunc(func(p []byte, offset int64) (int, error) {
			if reads == failing {
				return 0, syscall.EIO
			}
			return bytes.NewReader(snapshot).ReadAt(p, offset)
		})}

		err := c.check(t.Context(), int64(len(snapshot)-sha256.Size), func() { reads++ })

		require.NoError(t, err, "read %d", failing)
		if reads < failing {
			assert.NoError(t, c.failure)
			return
		}
		assert.ErrorIs(t, c.failure, syscall.EIO, "read %d", failing)
	}
}
