package snapshot

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore/s3test"
	"github.com/etcdinit/etcdinit/internal/testkit/deadline"
)

func TestNamedFileNeedsNoEndOfTheListing(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t)
	server.SetHook(s3test.EndlessListing)
	list := func(key string) (*Listing, error) {
		s := inBucket(t, server, key)
		s.S3.MaxEntries = 10
		return s.List(t.Context())
	}
	for _, name := range []string{ours(1, 1, 1).name, "backup.db", "nightly"} {
		server.Put(t, "prod/"+name, []byte("data"))
		listing, err := list("prod/" + name)
		require.NoError(t, err)
		assert.True(t, listing.Single())
	}
	for _, location := range []string{"prod", "prod/"} {
		_, err := list(location)
		assert.True(t, snapstore.IsTooLong(err), err)
	}
}

// listUntilTimeout lists the key of an object. The time runs out after the listing's first page.
func listUntilTimeout(t *testing.T, key string) (*Listing, error) {
	t.Helper()
	server := s3test.Start(t)
	server.Put(t, key, []byte("data"))
	ctx := deadline.New()
	var requests atomic.Int64
	server.SetHook(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if requests.Add(1) == 2 {
			ctx.Expire(context.DeadlineExceeded)
			<-r.Context().Done()
			return
		}
		s3test.EndlessListing(w, r, next)
	})
	return inBucket(t, server, key).List(ctx)
}

func TestNamedFileIsFoundAfterAListingHasTakenAllTheTime(t *testing.T) {
	t.Parallel()
	listing, err := listUntilTimeout(t, "prod/backup.db")
	require.NoError(t, err)
	assert.True(t, listing.Single())
}

func TestSlowListingIsNotReplacedByAnObjectWithTheFoldersName(t *testing.T) {
	t.Parallel()
	_, err := listUntilTimeout(t, "prod")
	assert.True(t, snapstore.IsTemporary(err), err)
}

// Allocations stand for the time, which depends on the machine.
func TestEachFileOfAnotherProgramIsDatedOnce(t *testing.T) {
	files := make([]snapstore.Entry, 1000)
	for i := range files {
		files[i] = snapstore.Entry{Name: fmt.Sprintf("%04d.log", i), Modified: day(1).Add(time.Duration(i*7919%1000) * time.Second)}
	}
	once := testing.AllocsPerRun(1, func() { WrittenAt(files[0]) })
	all := testing.AllocsPerRun(1, func() { (&Listing{files: files}).othersByDate() })
	assert.Less(t, all, 2*once*float64(len(files)))
	assert.Less(t, once, 40.0)
}

func TestFilesOfOtherProgramsDoNotDelayASignal(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, name := range []string{"a.log", "b.log"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	listing, err := Local(dir).List(t.Context())
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err = listing.Newest(ctx, day(20), cancel)
	assert.ErrorIs(t, err, context.Canceled)
}
