package stall

import (
	"io"
	"net/http"
	"time"

	"github.com/etcdinit/etcdinit/internal/report/progress"
)

// Transport fails a request with an *Error if neither its body nor the response moves for Limit.
type Transport struct {
	Next  http.RoundTripper
	Limit time.Duration
}

// RoundTrip implements http.RoundTripper.
func (t Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, transfer := Watch(req.Context(), t.Limit)
	req = req.WithContext(ctx)
	if req.Body != nil && req.Body != io.ReadCloser(http.NoBody) {
		req.Body = progress.Reader{ReadCloser: req.Body, OnData: transfer.Progress}
	}
	resp, err := t.Next.RoundTrip(req)
	if err != nil {
		defer transfer.Stop()
		return nil, transfer.Explain(err)
	}
	resp.Body = transfer.Reader(resp.Body)
	return resp, nil
}
