package snapstore

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore/s3test"
	"github.com/etcdinit/etcdinit/internal/testkit/deadline"
	"github.com/etcdinit/etcdinit/internal/testkit/exittest"
)

func TestEndlessListingEnds(t *testing.T) {
	server := s3test.Start(t)
	server.SetHook(s3test.EndlessListing)
	s := NewStore(Location{Bucket: s3test.Bucket}, Options{Getenv: server.Getenv, MaxEntries: 2500})
	files, err := s.List(t.Context())
	exittest.WantRefusal(t, err, exit.Config, "backup-rejected", "more than 2,500 entries", "--keep", "name one file", "repeats the pages")
	assert.True(t, IsTooLong(err))
	assert.Empty(t, files)
	folders, err := s.Folders(t.Context())
	assert.True(t, IsTooLong(err))
	assert.Empty(t, folders)
}

func TestEveryEntryOfADirectoryCountsForTheLimit(t *testing.T) {
	dir := t.TempDir()
	s := NewStore(Location{Dir: dir}, Options{MaxEntries: 2})
	require.NoError(t, os.WriteFile(filepath.Join(dir, "file"), nil, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, ".hidden"), nil, 0o600))
	wantNames(t, s, "file")

	require.NoError(t, os.Mkdir(filepath.Join(dir, "folder"), 0o700))
	files, err := s.List(t.Context())
	exittest.WantRefusal(t, err, exit.Config, "backup-rejected", "more than 2 entries")
	assert.NotContains(t, err.Error(), "repeats the pages")
	assert.Empty(t, files)
}

func TestTimeoutInALongListing(t *testing.T) {
	for answered, tooLong := range map[int64]bool{0: false, 2: true} {
		server, s := startS3(t)
		ctx := deadline.New()
		var pages atomic.Int64
		server.SetHook(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if pages.Add(1) > answered {
				ctx.Expire(context.DeadlineExceeded)
				<-r.Context().Done()
				return
			}
			s3test.EndlessListing(w, r, next)
		})
		files, err := s.List(ctx)
		assert.True(t, IsTemporary(err), err)
		assert.Equal(t, tooLong, IsTooLong(err), err)
		assert.Empty(t, files)
	}
}

func TestListingOverTheBudgetIsComplete(t *testing.T) {
	eachStore(t, func(t *testing.T, s Store, addFile func(string)) {
		for i := range 9 {
			addFile("prod/" + strconv.Itoa(i))
		}
		want, err := s.List(t.Context())
		require.NoError(t, err)
		got, err := list(t.Context(), s, 300)
		require.NoError(t, err)
		assert.Len(t, got, 9)
		assert.Equal(t, want, got)
	})
}

func TestCollectorKeepsNothingOverItsBudget(t *testing.T) {
	c := &fileCollector{budget: 300}
	c.Add(Entry{Name: "first"})
	assert.Len(t, c.files, 1)
	for range 9 {
		c.Add(Entry{Name: "more"})
	}
	assert.Zero(t, cap(c.files))
}

func TestRetryForgetsTheFilesOfTheFailedListing(t *testing.T) {
	server := s3test.Start(t)
	server.Put(t, "file", nil)
	var requests atomic.Int64
	server.SetHook(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		switch requests.Add(1) {
		case 1:
			s3test.EndlessListing(w, r, next)
		case 2:
			s3test.Fail(w, r, http.StatusServiceUnavailable, "SlowDown")
		default:
			next.ServeHTTP(w, r)
		}
	})
	wantNames(t, NewStore(Location{Bucket: s3test.Bucket}, Options{Getenv: server.Getenv}), "file")
}

func TestDirectoryListingReportsProgress(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "file"), nil, 0o600))
	reports := 0
	wantNames(t, directory{at: Location{Dir: dir}, maxEntries: maxEntries, onEntry: func() { reports++ }}, "file")
	assert.Equal(t, 1, reports)
}
