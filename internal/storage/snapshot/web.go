package snapshot

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/httpget"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/stall"
)

// A complete snapshot is a multiple of sectorSize bytes, followed by its SHA-256 checksum.
const sectorSize = 512

// download is the state of one file on a web server, across the requests of a resumer.
type download struct {
	*Source
	body io.ReadCloser // of the current response

	read     int64
	size     int64
	modified time.Time
	etag     string

	delimited bool // the current response cannot be cut short unnoticed
	// closedAt is the offset at which the server last closed a response that was not delimited,
	// or -1. The next response shows whether that was the end of the file.
	closedAt int64
}

// Read reads the current response. It returns io.EOF only at the end of the file.
func (d *download) Read(p []byte) (int, error) {
	n, err := d.body.Read(p)
	d.read += int64(n)
	switch {
	case n > 0, err == nil:
		return n, nil // the next Read returns the error, if there is one
	case errors.Is(err, io.EOF) && d.complete():
		return 0, io.EOF
	case errors.Is(err, io.EOF) && d.size < 0:
		d.closedAt = d.read
		err = errors.New("the server sent no length and closed the connection")
	case errors.Is(err, io.EOF):
		err = io.ErrUnexpectedEOF
	}
	return 0, fmt.Errorf("%s broke off after %s: %w", d.Name, d.position(), err)
}

// complete reports whether the end of the current response is the end of the file. If the server
// does not mark the end, the file must have a snapshot's length, or end at the same offset twice.
func (d *download) complete() bool {
	if d.size >= 0 {
		return d.read == d.size
	}
	return d.delimited || d.read == d.closedAt || d.read%sectorSize == sha256.Size
}

func (d *download) position() string {
	if d.size < 0 {
		return fmt.Sprintf("%d bytes", d.read)
	}
	return fmt.Sprintf("%d of %d bytes", d.read, d.size)
}

// Close ends the current response.
func (d *download) Close() error { return d.body.Close() }

// request sends one request. An error that is not an *exit.Error may be temporary.
func (d *download) request(ctx context.Context, offset int64) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, d.rawText, http.NoBody)
	if err != nil {
		return nil, &exit.Error{
			Status: exit.Config, Reason: exit.ReasonSnapshotMissing, Msg: "the snapshot's address is not a valid URL", Err: hosturl.Cause(err),
		}
	}
	req.Header.Set("Accept-Encoding", "identity")
	if offset > 0 {
		req.Header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	client := *d.webClient
	client.Transport = stall.Transport{Next: client.Transport, Limit: d.S3.StallLimit()}
	resp, err := client.Do(req)
	if err != nil {
		return nil, d.requestError(err)
	}
	if err = d.accept(resp); err != nil {
		_ = resp.Body.Close() // it is not read
		return nil, err
	}
	d.body = resp.Body
	d.delimited = httpget.Delimited(resp)
	return d, nil
}

// requestError classifies a request that got no response.
func (d *download) requestError(err error) error {
	if redirect, ok := errors.AsType[*httpget.RedirectError](err); ok {
		return &exit.Error{
			Status: exit.Unusable, Reason: exit.ReasonSnapshotUnusable, Msg: d.Name + " cannot be restored: " + redirect.Reason,
			Details: []string{exit.Detail("redirect to", redirect.Target)},
			Hints:   []string{"name the snapshot by its final URL"},
		}
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	expired := isInvalid && invalid.Reason == x509.Expired // this host's clock may not be set yet
	if !untrusted || expired {
		return fmt.Errorf("%s: %w", d.Name, hosturl.Cause(err))
	}
	refusal := &exit.Error{
		Status: exit.Config, Reason: exit.ReasonSnapshotCertificate, Msg: "the server of the snapshot is not trusted",
		Details: []string{exit.Detail("snapshot", d.Name)}, Err: hosturl.Cause(err),
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		refusal.Hints = []string{"if the server has a certificate from your own CA, set SSL_CERT_FILE to the CA's certificate"}
	}
	return refusal
}

// accept checks that the body of resp continues the stream.
func (d *download) accept(resp *http.Response) error {
	etag := resp.Header.Get("ETag")
	modified, _ := http.ParseTime(resp.Header.Get("Last-Modified")) // zero if it is missing or invalid
	switch code := resp.StatusCode; {
	case code >= 500, code == http.StatusTooManyRequests, code == http.StatusRequestTimeout:
		return retryAfterError{fmt.Errorf("%s: %s", d.Name, resp.Status), httpget.RetryAfter(resp.Header)}
	case d.read == 0 && code == http.StatusOK:
		d.size = resp.ContentLength
		d.etag = etag
		d.modified = modified
		return nil
	case d.read > 0 && code == http.StatusPartialContent:
		if got := resp.Header.Get("Content-Range"); !strings.HasPrefix(got, fmt.Sprintf("bytes %d-", d.read)) {
			return d.interrupted("the server continues at another position than requested (" + got + ")")
		}
		otherSize := resp.ContentLength >= 0 && d.size >= 0 && d.read+resp.ContentLength != d.size
		if etag != d.etag || !modified.Equal(d.modified) || otherSize {
			return d.interrupted("the server has another file now")
		}
		return nil
	case d.read > 0 && (code == http.StatusOK || code == http.StatusRequestedRangeNotSatisfiable):
		switch {
		case d.read == d.closedAt && d.endsHere(resp):
			_ = resp.Body.Close() // nothing in it is needed
			resp.Body = http.NoBody
			return nil
		case code == http.StatusOK:
			return d.interrupted("the server cannot continue in the middle (no Range)")
		}
		return d.interrupted("the server has a shorter file now")
	}
	return &exit.Error{
		Status: exit.Unusable, Reason: exit.ReasonSnapshotUnusable, Msg: d.Name + " cannot be restored: the server answers " + resp.Status,
	}
}

// endsHere reports whether the response to a Range request shows that the file has exactly the
// bytes that were read. A server that ignores Range sends the file again, and it is measured.
func (d *download) endsHere(resp *http.Response) bool {
	if resp.StatusCode == http.StatusRequestedRangeNotSatisfiable {
		length := resp.Header.Get("Content-Range")
		return length == "" || length == fmt.Sprintf("bytes */%d", d.read)
	}
	size, err := io.CopyN(io.Discard, resp.Body, d.read+1)
	return errors.Is(err, io.EOF) && size == d.read
}

// interrupted gives up a download that cannot be resumed.
func (d *download) interrupted(reason string) error {
	return &exit.Error{
		Status: exit.Write, Reason: exit.ReasonSnapshotUnreadable, Msg: d.Name + " could not be read to its end",
		Details: []string{exit.Detail("received", d.position())}, Err: errors.New(reason),
		Hints: []string{"start again: the next run downloads the snapshot from its beginning"},
	}
}
