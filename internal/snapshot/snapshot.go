// Package snapshot reads a snapshot from a file or a web server.
package snapshot

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/sleep"
)

const (
	// stallTime is how long a server may take to begin its answer, and between two parts of
	// it.
	stallTime = 30 * time.Second
	// pauseMin and pauseMax limit the wait before a broken stream is requested again.
	pauseMin = 500 * time.Millisecond
	pauseMax = 5 * time.Second
)

// Source is a file or a URL.
type Source struct {
	// Name is the path, or the URL without its password and parameters.
	Name   string
	place  string
	client *http.Client // nil: a file
	stall  time.Duration
	// longest is the longest wait before the next try.
	longest time.Duration
	// OnRetry, if not nil, is called with the reason before a stream is requested again. If it
	// returns an error, the read ends.
	OnRetry func(error) error
}

// Parse reads the value of --restore-snapshot: a path, file:///path, or an http or https URL.
// It opens nothing.
func Parse(place string) (*Source, error) {
	u, err := url.Parse(place)
	if err != nil && (strings.HasPrefix(place, "http://") || strings.HasPrefix(place, "https://")) { // err may show a password
		return nil, errors.New("--restore-snapshot is not a valid URL; in a password, write % as %25, / as %2F and ? as %3F")
	}
	if err != nil || !strings.Contains(place, "://") {
		return &Source{Name: place, place: place}, nil // a path may have any character
	}
	switch {
	case u.Scheme == "file" && (u.Host == "" || u.Host == "localhost") && u.Path != "":
		return &Source{Name: u.Path, place: u.Path}, nil
	case (u.Scheme == "http" || u.Scheme == "https") && u.Host != "":
		transport := http.DefaultTransport.(*http.Transport).Clone() //nolint:errcheck,forcetypeassert // it is one, as net/http documents
		return &Source{Name: hosturl.Shown(*u), place: place, client: &http.Client{Transport: transport}, stall: stallTime, longest: pauseMax}, nil
	}
	return nil, fmt.Errorf("--restore-snapshot %s: want a path, or a URL with file, http or https", hosturl.Shown(*u))
}

// At is a snapshot that another member has or is making, with its own transport.
func At(name, place string, transport http.RoundTripper) *Source {
	return &Source{Name: name, place: place, client: &http.Client{Transport: transport}, stall: stallTime, longest: pauseMin}
}

// Open begins to read. size is -1 if it is unknown, and modified is zero. A server that does
// not answer, or breaks off, is asked again until ctx ends; the stream continues where it
// broke, if the server still has the same file. An error that no retry can fix is an
// *exit.Error.
func (s *Source) Open(ctx context.Context) (r io.ReadCloser, size int64, modified time.Time, err error) {
	if s.client == nil {
		return s.openFile()
	}
	w := &web{Source: s, ctx: ctx, size: -1}
	if err := w.again(nil); err != nil {
		return nil, 0, time.Time{}, err
	}
	return w, w.size, w.modified, nil
}

func (s *Source) openFile() (io.ReadCloser, int64, time.Time, error) {
	info, err := os.Stat(s.place)
	if err == nil && !info.Mode().IsRegular() { // opening a pipe would wait for its writer
		return nil, 0, time.Time{}, &exit.Error{Status: exit.Config, Reason: "snapshot-missing", Msg: "the snapshot to restore cannot be read (--restore-snapshot)", Err: fmt.Errorf("%s is not a file (%s)", s.place, info.Mode())}
	}
	var f *os.File
	if err == nil {
		f, err = os.Open(s.place)
	}
	if err != nil {
		status, reason := exit.Write, "snapshot-unreadable"
		if errors.Is(err, fs.ErrNotExist) {
			status, reason = exit.Config, "snapshot-missing"
		}
		return nil, 0, time.Time{}, &exit.Error{Status: status, Reason: reason, Msg: "the snapshot to restore cannot be read (--restore-snapshot)", Err: err}
	}
	return f, info.Size(), info.ModTime(), nil
}

// web is the stream of a server. Only one goroutine reads it.
type web struct {
	*Source
	ctx      context.Context // of one stream; io.Reader has no other way to pass it
	body     io.ReadCloser
	end      context.CancelFunc // of this answer
	stalled  *time.Timer        // ends it if nothing comes
	read     int64
	size     int64
	modified time.Time
	etag     string
	pause    time.Duration
}

// Read continues the stream. If it breaks, it is requested again.
func (w *web) Read(p []byte) (int, error) {
	for {
		w.stalled.Reset(w.stall)
		n, err := w.body.Read(p)
		w.read += int64(n)
		switch {
		case n > 0:
			w.pause = 0
			return n, nil // the next Read returns the error, if there is one
		case err == nil:
			continue
		case errors.Is(err, io.EOF) && (w.size < 0 || w.read == w.size):
			return 0, io.EOF
		case w.ctx.Err() != nil:
			return 0, context.Cause(w.ctx)
		case errors.Is(err, io.EOF):
			err = io.ErrUnexpectedEOF
		}
		_ = w.Close() // it is broken
		if err = w.again(fmt.Errorf("%s broke off after %d of %d bytes: %w", w.Name, w.read, w.size, err)); err != nil {
			return 0, err
		}
	}
}

// Close ends the stream.
func (w *web) Close() error {
	w.stalled.Stop()
	w.end()
	return w.body.Close()
}

// again requests the rest until an answer begins. broke is the reason; nil at first.
func (w *web) again(broke error) error {
	for {
		if broke != nil {
			if w.OnRetry != nil {
				if err := w.OnRetry(broke); err != nil {
					return err
				}
			}
			w.pause = min(max(2*w.pause, pauseMin/4), w.longest)
			if err := sleep.For(w.ctx, w.pause); err != nil {
				return &exit.Error{Status: exit.Write, Reason: "snapshot-unreadable", Msg: err.Error(), Err: broke}
			}
		}
		err := w.ask()
		if err == nil || exit.Refusal(err) != nil {
			return err
		}
		if w.ctx.Err() != nil {
			return &exit.Error{Status: exit.Write, Reason: "snapshot-unreadable", Msg: context.Cause(w.ctx).Error(), Err: err}
		}
		broke = err
	}
}

// ask sends one request. An error that is not an *exit.Error may be temporary.
func (w *web) ask() error {
	ctx, end := context.WithCancel(w.ctx)
	stalled := time.AfterFunc(w.stall, end)
	begun := false
	defer func() {
		if !begun {
			stalled.Stop()
			end()
		}
	}()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, w.place, http.NoBody)
	if err != nil {
		return &exit.Error{Status: exit.Config, Reason: "snapshot-missing", Msg: "--restore-snapshot", Err: err}
	}
	req.Header.Set("Accept-Encoding", "identity")
	if w.read > 0 {
		req.Header.Set("Range", fmt.Sprintf("bytes=%d-", w.read))
	}
	resp, err := w.client.Do(req)
	invalid, _ := errors.AsType[x509.CertificateInvalidError](err)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted && (invalid.Cert == nil || invalid.Reason != x509.Expired) { // a clock that is not set yet will be corrected
		return &exit.Error{Status: exit.Config, Reason: "snapshot-certificate", Msg: "the server of the snapshot is not trusted: " + w.Name, Err: hosturl.Cause(err)}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", w.Name, hosturl.Cause(err))
	}
	if err = w.accept(resp); err != nil {
		_ = resp.Body.Close() // it is not read
		return err
	}
	begun = true
	w.body, w.end, w.stalled = resp.Body, end, stalled
	return nil
}

func (w *web) accept(resp *http.Response) error {
	etag := resp.Header.Get("ETag")
	modified, _ := http.ParseTime(resp.Header.Get("Last-Modified")) // zero if it is missing or invalid
	// cut gives up the download. The next run starts again at the first byte.
	cut := func(msg string) error {
		return &exit.Error{Status: exit.Write, Reason: "snapshot-unreadable", Msg: w.Name + " could not be read to its end", Err: fmt.Errorf("it broke off after %d of %d bytes, and %s", w.read, w.size, msg)}
	}
	switch {
	case resp.StatusCode >= 500, resp.StatusCode == http.StatusTooManyRequests, resp.StatusCode == http.StatusRequestTimeout:
		return fmt.Errorf("%s: %s", w.Name, resp.Status)
	case w.read == 0 && resp.StatusCode == http.StatusOK:
		w.size, w.etag, w.modified = resp.ContentLength, etag, modified
		return nil
	case w.read > 0 && resp.StatusCode == http.StatusPartialContent:
		if !strings.HasPrefix(resp.Header.Get("Content-Range"), fmt.Sprintf("bytes %d-", w.read)) {
			return cut("the server continues at another position than requested (" + resp.Header.Get("Content-Range") + ")")
		}
		if etag != w.etag || !modified.Equal(w.modified) || resp.ContentLength >= 0 && w.size >= 0 && w.read+resp.ContentLength != w.size {
			return cut("the server has another file now")
		}
		return nil
	case w.read > 0 && resp.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return cut("the server has a shorter file now")
	case w.read > 0 && resp.StatusCode == http.StatusOK:
		return cut("the server cannot continue in the middle (no Range)")
	}
	return &exit.Error{Status: exit.Unusable, Reason: "snapshot-unusable", Msg: w.Name + " cannot be restored: the server answers " + resp.Status}
}
