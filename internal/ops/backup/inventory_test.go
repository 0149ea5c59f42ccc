package backup

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore/s3test"
	"github.com/etcdinit/etcdinit/internal/testkit/exittest"
)

// crowdedStore has more files in a scan than in a listing, which keeps a test quick.
type crowdedStore struct {
	snapstore.Store
	more int
}

func (s crowdedStore) Scan(ctx context.Context, c snapstore.Collector) error {
	err := s.Store.Scan(ctx, c)
	for i := range s.more {
		c.Add(snapstore.Entry{Name: strconv.Itoa(i)})
	}
	return err
}

func TestCrowdedLocationIsWarnedOf(t *testing.T) {
	for _, tt := range []struct {
		name     string
		before   int
		policy   snapstore.Policy
		warnings int
	}{
		{name: "up to the limit", before: 99_999},
		{name: "above it", before: 100_000, warnings: 1},
		{name: "pruned to the limit", before: 100_000, policy: snapstore.Policy{Keep: 1}},
		{name: "not pruned enough", before: 100_001, policy: snapstore.Policy{Keep: 1}, warnings: 1},
		{name: "skipped at the limit", before: 100_000, policy: snapstore.Policy{MinAge: 2 * time.Hour}},
		{name: "skipped above it", before: 100_001, policy: snapstore.Policy{MinAge: 2 * time.Hour}, warnings: 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newWorld(t)
			w.addSnapshot(time.Hour, clusterID, 1)
			w.Store = crowdedStore{Store: w.Store, more: tt.before - 1}
			w.Policy = tt.policy
			w.RequireRestorable = true
			assert.Equal(t, Yes, w.save().Restorable)
			require.Equal(t, tt.warnings, w.logs.Len())
			for _, warning := range w.logs.All() {
				assert.Contains(t, warning.Message, "more than 100,000 files")
				assert.Contains(t, fmt.Sprint(warning.Message, warning.ContextMap()), "--keep")
			}
		})
	}
}

func TestEndlessListingDoesNotPreventASave(t *testing.T) {
	for _, tt := range []struct {
		name     string
		policy   snapstore.Policy
		required bool
		status   exit.Status
		reason   string
	}{
		{name: "plain"},
		{name: "--min-age", policy: snapstore.Policy{MinAge: time.Hour}},
		{name: "--keep", policy: snapstore.Policy{Keep: 1}, status: exit.Config, reason: "backup-not-pruned"},
		{name: "--require-restorable", required: true, status: exit.Unusable, reason: "backup-not-restorable"},
		{name: "both", policy: snapstore.Policy{Keep: 1}, required: true, status: exit.Unusable, reason: "backup-not-restorable"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newWorld(t)
			server := w.useS3()
			w.Store = snapstore.NewStore(w.Store.Location(), snapstore.Options{Getenv: server.Getenv, MaxEntries: 10})
			old := w.addSnapshot(time.Minute, clusterID, 1)
			server.SetHook(s3test.EndlessListing)
			w.Policy = tt.policy
			w.RequireRestorable = tt.required
			result, err := Save(t.Context(), w.Options)
			require.NotNil(t, result, err)
			assert.Equal(t, []string{old, result.File.Name}, server.Keys(t))
			assert.Equal(t, No, result.Restorable)
			if tt.reason == "" {
				require.NoError(t, err)
				assert.Equal(t, 1, w.logs.FilterMessageSnippet("a restore would refuse").Len())
				return
			}
			exittest.WantRefusal(t, err, tt.status, tt.reason, "more than 10 entries")
		})
	}
}
