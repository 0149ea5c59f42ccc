package certs

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/base/fsaccess"
)

func TestFailedRenameLeavesTheOldPair(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"tls", "new"} {
		for failing := 1; failing <= 2; failing++ {
			t.Run(fmt.Sprintf("%s, rename %d", name, failing), func(t *testing.T) {
				t.Parallel()
				dir := newCluster(t)
				before := contents(t, dir)
				calls := 0
				rename := func(from, to string) error {
					calls++
					if calls == failing {
						return syscall.EIO
					}
					return os.Rename(from, to)
				}

				err := dir.replacePair(file{name + ".crt", []byte("cert")}, file{name + ".key", []byte("key")}, rename)

				require.ErrorIs(t, err, syscall.EIO)
				assert.Equal(t, before, contents(t, dir))
			})
		}
	}
}

// Without locks, another run may have created a file since this one looked.
func TestCreateNeverOverwrites(t *testing.T) {
	t.Parallel()
	dir := newCluster(t)
	before := contents(t, dir)

	err := dir.create([]file{{"other.key", []byte("new")}, {"ca.key", []byte("new")}})

	require.ErrorIs(t, err, os.ErrExist)
	assert.Equal(t, before, contents(t, dir))
}

func TestInterruptedWhileAnotherRunHoldsTheLock(t *testing.T) {
	t.Parallel()
	dir := newCluster(t)
	unlock, err := dir.lock(t.Context())
	require.NoError(t, err)
	defer unlock()
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()

	_, err = Client(interrupted, string(dir), "app", true /* withCommonName */)

	require.ErrorIs(t, err, context.Canceled)
	assert.NotContains(t, contents(t, dir), "app.key")
}

func TestNewPairKeepsTheAccessOfTheOld(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ old, wantKey os.FileMode }{{0o640, 0o640}, {0o644, 0o600}} {
		dir := newCluster(t)
		owner := os.Getuid()
		if owner == 0 {
			owner = 379
		}
		for _, name := range []string{"tls.crt", "tls.key"} {
			require.NoError(t, os.Chown(dir.path(name), owner, -1))
			require.NoError(t, os.Chmod(dir.path(name), tt.old))
		}

		_, err := Members(t.Context(), string(dir), nil /* hosts */)

		require.NoError(t, err)
		for name, want := range map[string]os.FileMode{"tls.crt": tt.old, "tls.key": tt.wantKey} {
			info, err := os.Stat(dir.path(name))
			require.NoError(t, err)
			assert.Equal(t, want, info.Mode(), name)
			uid, _, _ := fsaccess.OwnerOf(dir.path(name))
			assert.Equal(t, owner, uid, name)
		}
	}
}
