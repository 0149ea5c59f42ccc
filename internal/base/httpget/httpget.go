// Package httpget implements the rules that all HTTP downloads share: which redirects are safe, how
// long a server may ask the client to wait, and whether a response body is known to be complete. They
// apply to both peer lists and snapshots.
package httpget

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

// maxRetryAfter limits how long a server can make all nodes wait.
const maxRetryAfter = 5 * time.Minute

// RedirectError is a redirect that is not followed. Retrying does not help.
type RedirectError struct {
	Reason string
	Target string // the URL without password and query
}

func (e *RedirectError) Error() string { return e.Reason + ": " + e.Target }

// CheckRedirect does the work of http.Client.CheckRedirect. It allows at most limit redirects, and
// none from https to http. It removes the Referer header, which would show the signature of a
// signed URL to the next host.
func CheckRedirect(req *http.Request, via []*http.Request, limit int) error {
	req.Header.Del("Referer")
	switch {
	case len(via) > limit:
		return &RedirectError{fmt.Sprintf("more than %d redirects", limit), hosturl.Shown(*req.URL)}
	case via[len(via)-1].URL.Scheme == "https" && req.URL.Scheme != "https":
		return &RedirectError{"the server redirects from https to http", hosturl.Shown(*req.URL)}
	}
	return nil
}

// RetryAfter returns the wait that a response asks for, or 0. A date is compared with the
// server's own clock, because ours may not be set yet.
func RetryAfter(header http.Header) time.Duration {
	value := header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil || errors.Is(err, strconv.ErrRange) {
		return min(time.Duration(seconds)*time.Second, maxRetryAfter)
	}
	until, untilErr := http.ParseTime(value)
	now, nowErr := http.ParseTime(header.Get("Date"))
	if untilErr != nil || nowErr != nil {
		return 0
	}
	return min(max(until.Sub(now), 0), maxRetryAfter)
}

// Delimited reports whether reading the body fails if the connection breaks. Without a length or
// chunks, a broken connection looks like the end of the body (RFC 9112, section 6.3).
func Delimited(resp *http.Response) bool {
	return resp.ContentLength >= 0 || len(resp.TransferEncoding) > 0 || resp.Uncompressed || resp.ProtoMajor > 1
}
