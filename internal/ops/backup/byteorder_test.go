package backup

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
	"github.com/etcdinit/etcdinit/internal/testkit/exittest"
)

func TestOtherByteOrderIsSavedUnchecked(t *testing.T) {
	for name, setup := range map[string]func(*world){
		"in place":   func(*world) {},
		"compressed": func(w *world) { w.Compression = snapstore.Zstd },
		"S3":         func(w *world) { w.useS3() },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			setup(w)
			for _, m := range w.members {
				m.snapshot = clustertest.InOtherByteOrder(w.snapshot)
			}
			result := w.save()
			w.wantFiles(result.File.Name)
			assert.Equal(t, No, result.Restorable)
			require.Equal(t, 1, w.logs.Len())
			assert.Contains(t, w.logs.All()[0].Message, "could not be checked")

			w.RequireRestorable = true
			_, err := Save(t.Context(), w.Options)
			exittest.WantRefusal(t, err, exit.Unusable, "backup-not-checked", "byte order", "the cluster's architecture")
			assert.NotContains(t, err.Error(), "TMPDIR")
		})
	}
}

func TestOtherToolsSnapshotWithOtherByteOrderMayBeRestorable(t *testing.T) {
	w := newWorld(t)
	w.Policy.MinAge = time.Hour
	w.addSnapshot(time.Minute, clusterID, 70)
	require.NoError(t, os.WriteFile(w.Store.Location().Join("manual.db"), clustertest.InOtherByteOrder(w.snapshot), 0o600))
	assert.Equal(t, Unknown, w.save().Restorable)
}
