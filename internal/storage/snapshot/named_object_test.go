package snapshot

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore/s3test"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
	"github.com/etcdinit/etcdinit/internal/testkit/exittest"
)

func TestRefusalOfANamedObjectKeepsItsCause(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t)
	for _, tt := range []struct {
		code   string
		http   int
		status exit.Status
		hint   string
	}{
		{"RequestTimeTooSkewed", http.StatusForbidden, exit.Write, "set the clock"},
		{"SignatureDoesNotMatch", http.StatusForbidden, exit.Config, "AWS_SECRET_ACCESS_KEY"},
		{"ExpiredToken", http.StatusBadRequest, exit.Config, "AWS_SESSION_TOKEN"},
		{"NoSuchBucket", http.StatusNotFound, exit.Config, "create the bucket"},
		{"AccessDenied", http.StatusForbidden, exit.Config, "policy"},
	} {
		// As S3 does, net/http drops the body of a response to HEAD.
		server.SetHook(func(w http.ResponseWriter, r *http.Request, _ http.Handler) { s3test.Fail(w, r, tt.http, tt.code) })
		_, err := inBucket(t, server, "prod/"+ours(1, 1, 1).name).List(t.Context())
		require.Error(t, err, tt.code)
		assert.Equal(t, tt.status, exit.Of(err), tt.code)
		require.NotEmpty(t, exit.Describe(err).Hints, tt.code)
		assert.Contains(t, exit.Describe(err).Hints[0], tt.hint)
	}
}

// withoutLength removes Content-Length from each response, except from an empty response to GET.
func withoutLength(w http.ResponseWriter, r *http.Request, next http.Handler) {
	whole := httptest.NewRecorder()
	next.ServeHTTP(whole, r)
	maps.Copy(w.Header(), whole.Header())
	w.Header().Del("Content-Length")
	w.WriteHeader(whole.Code)
	if whole.Body.Len() > 0 {
		_ = http.NewResponseController(w).Flush()
		_, _ = w.Write(whole.Body.Bytes())
	}
}

func TestObjectWithoutLength(t *testing.T) {
	t.Parallel()
	server, data := s3test.Start(t), clustertest.SnapshotAt(t, 300)
	for key, content := range map[string][]byte{"plain": data, "packed.gz": gzipped(t, data), "cut": data[:len(data)/2], "folder": nil} {
		server.Put(t, key, content)
	}
	server.SetHook(withoutLength)
	check := func(key string) (revision int64, err error) {
		content, err := inBucket(t, server, key).Check(t.Context(), CheckOptions{TempDir: t.TempDir()})
		if err != nil {
			return 0, err
		}
		return content.Revision, nil
	}

	for _, key := range []string{"plain", "packed.gz"} {
		revision, err := check(key)
		require.NoError(t, err, key)
		assert.EqualValues(t, 300, revision, key)
	}
	_, err := check("cut")
	require.ErrorContains(t, err, "cannot be used")
	_, err = check("folder")
	exittest.WantRefusal(t, err, exit.Unusable, "snapshot-location-empty")
}

func TestArchivedObjectWithoutLengthIsNoEmptyLocation(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t)
	server.Put(t, "latest", content())
	server.SetHook(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodGet && r.URL.RawQuery == "" {
			s3test.Fail(w, r, http.StatusForbidden, "InvalidObjectState")
			return
		}
		withoutLength(w, r, next)
	})
	_, _, _, err := inBucket(t, server, "latest").OpenSingle(t.Context())
	assert.True(t, snapstore.IsArchived(err), err)
}
