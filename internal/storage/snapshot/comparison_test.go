package snapshot

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
	"github.com/etcdinit/etcdinit/internal/testkit/exittest"
)

// listingWith lists one of our snapshots with the revision 5, and an older file of another tool.
func listingWith(t *testing.T, other []byte) *Listing {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, ours(9, 1, 5).name), content(), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "db-2026-03-01_00-00"), other, 0o600))
	listing, err := Local(dir).List(t.Context())
	require.NoError(t, err)
	return listing
}

func TestNewestWithoutUnpacking(t *testing.T) {
	t.Parallel()
	higher := clustertest.SnapshotAt(t, 300)
	id, encrypt := newKey(t)
	files := packings(t, higher)
	files["age"] = encrypt(higher)
	for name, packed := range files {
		t.Run(name, func(t *testing.T) {
			listing := listingWith(t, packed)
			listing.source.Identity = id
			_, err := listing.Newest(t.Context(), day(10), func() {})
			require.ErrorContains(t, err, "higher revision")

			choice, err := listing.NewestWithoutUnpacking(t.Context(), day(10))
			require.NoError(t, err)
			assert.True(t, choice.Partial)
			assert.EqualValues(t, 5, choice.Revision)
		})
	}
	_, err := listingWith(t, higher).NewestWithoutUnpacking(t.Context(), day(10))
	assert.ErrorContains(t, err, "higher revision", "a plain file is compared")
}

func TestLimitUnpacking(t *testing.T) {
	t.Parallel()
	data := clustertest.SnapshotAt(t, 3)
	compareSlowly := func(file []byte, timeout time.Duration) (err error) {
		synctest.Test(t, func(t *testing.T) {
			listing := listingWith(t, file)
			listing.LimitUnpacking(timeout)
			_, err = listing.Newest(t.Context(), day(10), func() { time.Sleep(40 * time.Second) })
		})
		return err
	}
	for name, packed := range packings(t, data) {
		exittest.WantRefusal(t, compareSlowly(packed, time.Minute), exit.Write, "snapshot-unreadable", "takes too long")
		require.NoError(t, compareSlowly(packed, 0), name)
	}
	require.NoError(t, compareSlowly(data, time.Second), "a plain file has no limit")
}

func TestCheckLimitsUnpacking(t *testing.T) {
	t.Parallel()
	source := listingWith(t, gzipped(t, clustertest.SnapshotAt(t, 3))).source
	source.S3 = snapstore.Options{Timeout: -time.Second} // It has passed before the first read.
	_, err := source.Check(t.Context(), CheckOptions{})
	exittest.WantRefusal(t, err, exit.Write, "snapshot-unreadable", "takes too long")
}

func TestUnpackingWithoutContentEndsWithItsContext(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	file := bytes.NewReader(bytes.Repeat(gzipped(t, nil), 100_000))
	stopLater := func() {
		if file.Size()-int64(file.Len()) > bufferSize {
			cancel()
		}
	}
	r, _, err := unpack(ctx, "x", progress.Reader{ReadCloser: io.NopCloser(file), OnData: stopLater}, -1, nil)
	require.NoError(t, err)
	defer r.Close()
	_, err = io.ReadAll(r)
	require.ErrorIs(t, err, context.Canceled)
	assert.Positive(t, file.Len())
}
