package seed_test

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/seed"
	"github.com/etcdinit/etcdinit/seed/internal/stage"
)

// TestCleanWithoutLeftoversNeedsNoLock checks that another run's lock does not delay a restart.
func TestCleanWithoutLeftoversNeedsNoLock(t *testing.T) {
	short(t)
	_, spec := arrange(t, 0)
	mustApply(t, spec)
	lock, _, err := stage.Acquire(spec.DataDir)
	require.NoError(t, err)
	_, err = seed.Clean(spec.DataDir, spec.WALDir)
	assert.NoError(t, err)
	assert.NoError(t, lock.Release())
}

// TestCleanFails checks that a conflict with another run is reported as Busy, which callers retry, and any other
// failure as Write.
func TestCleanFails(t *testing.T) {
	short(t)
	const moveHalfSeed = "renameat2 /data/member #1"
	for _, tt := range []struct {
		name  string
		reads bool
		act   action
		want  seed.ErrorKind
	}{
		{"the source is gone", false, action{key: moveHalfSeed, fail: syscall.ENOENT}, seed.Busy},
		{"the target exists", false, action{key: moveHalfSeed, fail: syscall.EEXIST}, seed.Busy},
		{"a write fails", false, action{key: moveHalfSeed, fail: syscall.EIO}, seed.Write},
		{"a read fails", true, action{key: "getdents64 /data #1", fail: syscall.EIO}, seed.Write},
	} {
		t.Run(tt.name, func(t *testing.T) {
			root, spec := arrange(t, 1)
			half(t, spec.DataDir, spec.WALDir)
			got := trace(t, helper{Spec: spec, Umask: -1, Do: stepClean, Reads: tt.reads}, root, tt.act)
			require.True(t, got.hit, "the call was never made")
			assert.Equal(t, 10+int(tt.want), got.status, got.stderr)
		})
	}
}
