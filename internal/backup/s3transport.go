package backup

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"time"
)

const defaultStall = 30 * time.Second

// newTransport returns a transport whose requests fail if they transfer nothing for the time
// stall, however long they take in total.
func newTransport(roots *x509.CertPool, stall time.Duration) *http.Transport {
	dialer := &net.Dialer{Timeout: stall}
	return &http.Transport{
		Proxy: http.ProxyFromEnvironment,
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := dialer.DialContext(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return stallConn{conn, stall}, nil
		},
		TLSClientConfig:     &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
		MaxIdleConnsPerHost: partBuffers,
		IdleConnTimeout:     stall / 2,
		DisableCompression:  true, // an object with Content-Encoding: gzip must arrive as it is stored
	}
}

// stallConn moves its deadline with every read and write. A write also extends the read that is
// waiting for the response.
type stallConn struct {
	net.Conn
	stall time.Duration
}

func (c stallConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.stall)) // it fails only if the read does
	return c.Conn.Read(p)
}

func (c stallConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.stall)) // it fails only if the write does
	return c.Conn.Write(p)
}

// errNoListing means that something other than an S3 server answered, such as its web console.
var errNoListing = errors.New("the response is not an S3 listing")

// listingCheck rejects a successful response to a listing that is not one. minio-go would take
// any XML or XHTML document for an empty bucket.
type listingCheck struct{ next http.RoundTripper }

func (c listingCheck) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := c.next.RoundTrip(req)
	if err != nil || resp.StatusCode != http.StatusOK || !req.URL.Query().Has("list-type") {
		return resp, err
	}
	body := bufio.NewReader(resp.Body)
	start, err := body.Peek(body.Size())
	if err == nil || errors.Is(err, io.EOF) {
		if err = errNoListing; bytes.Contains(start, []byte("ListBucket")) {
			resp.Body = struct {
				io.Reader
				io.Closer
			}{body, resp.Body}
			return resp, nil
		}
	}
	_ = resp.Body.Close() // it is not read
	return nil, err
}
