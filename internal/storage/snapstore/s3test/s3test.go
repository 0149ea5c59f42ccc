// Package s3test runs an S3 server in memory for tests, on loopback, with a hook for faults.
package s3test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

// Bucket is the only bucket of a Server.
const Bucket = "backups"

// Hook sees each request first. It may answer, or pass the request on to the server.
type Hook func(w http.ResponseWriter, r *http.Request, server http.Handler)

// Server is an S3 server. It does not check signatures.
type Server struct {
	URL     string
	backend *s3mem.Backend
	hook    atomic.Pointer[Hook]
}

// Start starts a server that ends with the test.
func Start(tb testing.TB) *Server {
	tb.Helper()
	s := &Server{backend: s3mem.New()}
	if err := s.backend.CreateBucket(Bucket); err != nil {
		tb.Fatal(err)
	}
	fake := gofakes3.New(s.backend).Server()
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if hook := s.hook.Load(); hook != nil && *hook != nil {
			(*hook)(w, r, fake)
			return
		}
		fake.ServeHTTP(w, r)
	}))
	tb.Cleanup(web.Close)
	s.URL = web.URL
	return s
}

// SetHook replaces the hook. nil removes it.
func (s *Server) SetHook(hook Hook) { s.hook.Store(&hook) }

// Env returns the variables with which a client reaches the server.
func (s *Server) Env() map[string]string {
	return map[string]string{
		"AWS_ENDPOINT_URL": s.URL, "AWS_REGION": "us-east-1", "AWS_ACCESS_KEY_ID": "test-key-id", "AWS_SECRET_ACCESS_KEY": "test-secret-key",
	}
}

// Getenv reads Env.
func (s *Server) Getenv(name string) string { return s.Env()[name] }

// Put stores an object without a request.
func (s *Server) Put(tb testing.TB, key string, data []byte) {
	tb.Helper()
	meta := map[string]string{"Last-Modified": time.Now().UTC().Format(http.TimeFormat)}
	if _, err := s.backend.PutObject(Bucket, key, meta, bytes.NewReader(data), int64(len(data)), nil); err != nil {
		tb.Fatal(err)
	}
}

// Keys returns the keys of all objects in order.
func (s *Server) Keys(tb testing.TB) []string {
	tb.Helper()
	list, err := s.backend.ListBucket(Bucket, &gofakes3.Prefix{}, gofakes3.ListBucketPage{})
	if err != nil {
		tb.Fatal(err)
	}
	var keys []string
	for _, object := range list.Contents {
		keys = append(keys, object.Key)
	}
	return keys
}

// Fail answers with an S3 error, such as 503 SlowDown.
func Fail(w http.ResponseWriter, r *http.Request, status int, code string) {
	_, _ = io.Copy(io.Discard, r.Body) // otherwise the client may see a reset instead
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>injected by the test</Message></Error>", code)
}
