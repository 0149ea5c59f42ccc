package fsaccess

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"golang.org/x/sys/unix"
)

func TestSpaceOnVirtiofs(t *testing.T) {
	got := spaceIn(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 1000, Bavail: 10})
	assert.Equal(t, Space{Free: 10 * 4096, Total: 1000 * 4096}, got)
}
