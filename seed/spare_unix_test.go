//go:build unix

package seed_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	bolt "go.etcd.io/bbolt"

	"github.com/etcdinit/etcdinit/seed"
)

const etcdUID = 1234

// withRootSpares makes a WAL directory of etcd's user, and returns root's spare segments in it.
func withRootSpares(t *testing.T, wal string) []string {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	require.NoError(t, os.MkdirAll(wal, 0o700))
	require.NoError(t, os.Chown(wal, etcdUID, etcdUID))
	spares := []string{filepath.Join(wal, "0.tmp"), filepath.Join(wal, "1.tmp")}
	for _, path := range spares {
		write(t, path, "")
	}
	return spares
}

func TestRootSpareSegmentsAreRemoved(t *testing.T) {
	t.Parallel()
	data, separate := t.TempDir(), t.TempDir()
	for setting, wal := range map[string]string{"": filepath.Join(data, "member", "wal"), separate: separate} {
		spares := withRootSpares(t, wal)
		other := filepath.Join(wal, "2.tmp")
		write(t, other, "")
		removed, err := seed.RemoveRootSpareSegments(data, setting)
		require.NoError(t, err)
		assert.Equal(t, spares, removed)
		assert.NoFileExists(t, spares[0])
		assert.NoFileExists(t, spares[1])
		assert.FileExists(t, other)
	}
}

func TestSpareSegmentsThatStay(t *testing.T) {
	t.Parallel()
	linkOut := func(name string) func(*testing.T, string) {
		return func(t *testing.T, data string) {
			outside := filepath.Join(t.TempDir(), "outside")
			rename(t, filepath.Join(data, name), outside)
			require.NoError(t, os.Symlink(outside, filepath.Join(data, name)))
		}
	}
	for name, tt := range map[string]struct {
		change func(t *testing.T, data string)
		want   seed.ErrorKind
	}{
		"the directory is root's": {change: func(t *testing.T, data string) {
			require.NoError(t, os.Chown(data+"/member/wal", 0, 0))
		}},
		"the file is etcd's": {change: func(t *testing.T, data string) {
			require.NoError(t, os.Chown(data+"/member/wal/0.tmp", etcdUID, etcdUID))
		}},
		"etcd runs": {want: seed.Busy, change: func(t *testing.T, data string) {
			require.NoError(t, os.Mkdir(data+"/member/snap", 0o700))
			db, err := bolt.Open(data+"/member/snap/db", 0o600, nil)
			require.NoError(t, err)
			t.Cleanup(func() { assert.NoError(t, db.Close()) })
		}},
		"the file is a link": {change: linkOut("member/wal/0.tmp")},
		"wal is a link":      {want: seed.Write, change: linkOut("member/wal")},
		"member is a link":   {want: seed.Write, change: linkOut("member")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			data := t.TempDir()
			spares := withRootSpares(t, filepath.Join(data, "member", "wal"))
			tt.change(t, data)
			_, err := seed.RemoveRootSpareSegments(data, "")
			assert.Equal(t, tt.want, kindOf(err))
			_, err = os.Stat(spares[0])
			assert.NoError(t, err)
		})
	}
}
