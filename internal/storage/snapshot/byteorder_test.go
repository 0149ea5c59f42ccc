package snapshot

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
)

func TestCheckNamesTheOtherByteOrder(t *testing.T) {
	t.Parallel()
	swapped := clustertest.InOtherByteOrder(clustertest.Snapshot(t))
	for name, file := range map[string]stored{
		"ours":                      {name: ours(1, 1, 1).name, data: swapped},
		"ours, packed":              {name: ours(1, 1, 1).name + ".gz", data: gzipped(t, swapped)},
		"of another tool":           {name: "backup.db", data: swapped},
		"of another tool, packed":   {name: "backup.db.gz", data: gzipped(t, swapped)},
		"with a name that is plain": {name: "nightly", data: swapped},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, file.name)
			require.NoError(t, os.WriteFile(path, file.data, 0o600))
			for _, place := range []string{path, dir} {
				options := CheckOptions{TempDir: t.TempDir(), OnRead: func(_, _ int64) {}, Warn: func(exit.Message) {}}
				_, err := Local(place).Check(t.Context(), options)
				require.ErrorContains(t, err, "it has the byte order of another architecture")
				assert.NotContains(t, err.Error(), "damaged")
			}
		})
	}
}

func TestUnsupportedSystemCallIsNoOtherByteOrder(t *testing.T) {
	t.Parallel()
	assert.True(t, HasOtherByteOrder(errors.ErrUnsupported))
	assert.False(t, HasOtherByteOrder(&os.PathError{Op: "read", Path: "db", Err: syscall.ENOSYS}))
}
