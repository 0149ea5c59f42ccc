// Package snapshot opens the snapshot to restore from a file, a web server or another member, or
// selects one from a directory or bucket. It resumes interrupted downloads, unpacks age, gzip, zstd and
// zip files, and reports each failure with an exit status. Package seed verifies the content.
package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/httpget"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/stall"
	"github.com/etcdinit/etcdinit/internal/storage/encryption"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
)

const (
	// peerPause is the longest wait before another member is asked for its snapshot again.
	peerPause = 500 * time.Millisecond
	// maxRedirects is the limit that net/http has by default.
	maxRedirects = 10
)

// Source is a file, a URL or a location.
type Source struct {
	// Name is the path, or the URL without its password and parameters.
	Name      string
	rawText   string       // the path or the URL as it was given, which may have a password
	webClient *http.Client // nil: a file or a location
	location  snapstore.Location
	stores    []snapstore.Store // of at and of its parent; nil before the first listing
	// maxPause is the longest wait before the next attempt of a download. 0 is the default.
	maxPause time.Duration
	// OnRetry, if not nil, is called with the reason before a stream is requested again. If it
	// returns an error, the read ends.
	OnRetry func(error) error
	// S3 has the settings for an s3:// URL, and the time limits for every kind of source.
	S3 snapstore.Options
	// Identity decrypts a snapshot. It may be nil.
	Identity *encryption.Identity
	// Command, if not nil, returns the command that restores the given file instead.
	Command func(place string) string
}

// Parse reads where a snapshot is: a path, file:///path, or an http, https or s3 URL.
// It opens nothing.
func Parse(place string) (*Source, error) {
	if strings.HasPrefix(strings.ToLower(place), "s3://") {
		at, err := snapstore.ParseLocation(place)
		if err != nil {
			return nil, err
		}
		return &Source{Name: at.String(), rawText: place, location: at}, nil
	}
	u, err := url.Parse(place)
	if err != nil && (strings.HasPrefix(place, "http://") || strings.HasPrefix(place, "https://")) { // err may show a password
		return nil, errors.New("the snapshot's address is not a valid URL; in a password, write % as %25, / as %2F and ? as %3F")
	}
	if err != nil || !strings.Contains(place, "://") {
		return Local(place), nil // a path may have any character
	}
	onThisHost := u.Host == "" || u.Host == "localhost"
	switch {
	case u.Scheme == "file" && onThisHost && u.Path != "":
		return Local(u.Path), nil
	case (u.Scheme == "http" || u.Scheme == "https") && u.Host != "":
		transport := http.DefaultTransport.(*http.Transport).Clone() //nolint:errcheck,forcetypeassert // it is one, as net/http documents
		return &Source{Name: hosturl.Shown(*u), rawText: place, webClient: newClient(transport)}, nil
	}
	return nil, fmt.Errorf("%s: want a path, or a URL with s3, file, http or https", hosturl.Shown(*u))
}

// Local is a file or a directory on this host.
func Local(path string) *Source {
	return &Source{Name: path, rawText: path, location: snapstore.Location{Dir: path}}
}

// Path is the path or the s3:// URL of a file in the location.
func (s *Source) Path(name string) string { return s.location.Join(name) }

// At is a snapshot that another member has or is making, with its own transport.
func At(name, place string, transport http.RoundTripper) *Source {
	return &Source{Name: name, rawText: place, webClient: newClient(transport), maxPause: peerPause}
}

func newClient(transport http.RoundTripper) *http.Client {
	return &http.Client{Transport: transport, CheckRedirect: func(req *http.Request, via []*http.Request) error {
		return httpget.CheckRedirect(req, via, maxRedirects)
	}}
}

// Open begins to read one file, and unpacks it. size is -1 if it is unknown, and modified is zero. A server that does
// not answer, or breaks off, is asked again until ctx ends; the stream continues where it
// broke, if the server still has the same file. An error that no retry can fix is an
// *exit.Error.
func (s *Source) Open(ctx context.Context) (r io.ReadCloser, size int64, modified time.Time, err error) {
	if r, size, modified, err = s.openRaw(ctx); err != nil {
		return nil, 0, time.Time{}, err
	}
	r, size, err = unpack(ctx, s.Name, r, size, s.Identity)
	return r, size, modified, err
}

// isPlainFile reports whether a file needs no unpacking. A file that cannot be read counts as plain.
func isPlainFile(place string) bool {
	r, _, err := openRegular(place)
	if err != nil {
		return true
	}
	defer r.Close()
	head := make([]byte, packingHeadSize)
	n, _ := io.ReadFull(r, head)
	return packingOf(head[:n]) == unpacked
}

func (s *Source) openRaw(ctx context.Context) (io.ReadCloser, int64, time.Time, error) {
	if s.webClient == nil {
		return s.openFile(ctx)
	}
	d := &download{Source: s, size: -1, closedAt: -1}
	r, err := s.resumable(ctx, d.request)
	return r, d.size, d.modified, err
}

func (s *Source) openFile(ctx context.Context) (io.ReadCloser, int64, time.Time, error) {
	type opened struct {
		file *os.File
		info fs.FileInfo
	}
	o, err := snapstore.Guard(ctx, s.S3, "read", s.rawText, func(context.Context, *stall.Detector) (o opened, err error) {
		o.file, o.info, err = openRegular(s.rawText)
		return o, err
	})
	if err != nil {
		return nil, 0, time.Time{}, err
	}
	return snapstore.GuardFile(ctx, s.S3, o.file), o.info.Size(), o.info.ModTime(), nil
}

func openRegular(path string) (*os.File, fs.FileInfo, error) {
	info, err := os.Stat(path)
	irregular := err == nil && !info.Mode().IsRegular() // opening a pipe would wait for its writer
	if irregular {
		err = fmt.Errorf("%s is not a file (%s)", path, info.Mode())
	}
	var f *os.File
	if err == nil {
		f, err = os.Open(path)
	}
	if err != nil {
		status, reason := exit.Write, exit.ReasonSnapshotUnreadable
		if irregular || errors.Is(err, fs.ErrNotExist) {
			status, reason = exit.Config, exit.ReasonSnapshotMissing
		}
		const msg = "the snapshot to restore cannot be read"
		return nil, nil, &exit.Error{Status: status, Reason: reason, Msg: msg, Err: err}
	}
	return f, info, nil
}
