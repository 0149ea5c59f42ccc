package http

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"mime"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/discovery/file"
	"github.com/etcdinit/etcdinit/discovery/internal/resolve"
	"github.com/etcdinit/etcdinit/internal/base/dial"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/httpget"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/base/smallfile"
)

const (
	maxSize      = 1 << 20
	maxRedirects = 3
	timeout      = 10 * time.Second       // for one try, including redirects, apart from lookups
	confirmPause = 300 * time.Millisecond // between two answers that must be the same
)

// provider asks for one URL.
type provider struct {
	system  dial.Resolver
	url     *url.URL // without our options
	shown   string   // for messages: without the query
	options options
	env     discovery.Env
	dns     *resolve.Client
}

// New is the [discovery.Factory] for sources of the form
//
//	http://HOST[:PORT]/PATH[?QUERY]
//	https://HOST[:PORT]/PATH[?QUERY]
//
// The query parameters etcdinit-ca-file, etcdinit-token-file, etcdinit-cert-file and etcdinit-key-file
// configure the provider. The rest of the query is sent to the server.
func New(source *url.URL, env discovery.Env) (discovery.Provider, error) {
	u := *source
	u.RawQuery = ""
	shown := u.String()
	if source.Opaque != "" || source.Hostname() == "" {
		return nil, fmt.Errorf("want %s://HOST[:PORT]/PATH", source.Scheme)
	}
	if err := hosturl.CheckHost(hosturl.Canonical(source.Hostname())); err != nil {
		return nil, err
	}
	if source.Port() != "" {
		if _, err := hosturl.Port(source.Port()); err != nil {
			return nil, err
		}
	}
	o, query, err := readOptions(source.RawQuery)
	if err != nil {
		return nil, err
	}
	secure := strings.EqualFold(source.Scheme, "https")
	switch {
	case !secure && (o.ca != "" || o.cert != ""):
		return nil, fmt.Errorf("%s and %s are for https", optCA, optCert)
	case !secure && o.token != "" && !isLoopback(source.Hostname()):
		return nil, errors.New("a token is never sent unencrypted: use https")
	}
	u.RawQuery = query
	return &provider{url: &u, shown: shown, options: o, env: env, dns: resolve.New(env, resolve.Options{})}, nil
}

// Discover asks once. There are three possible answers.
//  1. All peers of the document with their addresses.
//  2. A Retry: the server does not answer, or is temporarily unavailable, or
//     has no such document (404, or 403 without credentials), or the document names too few peers, or a
//     host does not resolve.
//  3. A Config or Unusable error: credentials that are refused, an answer that
//     is not a peers document.
func (p *provider) Discover(ctx context.Context) ([]discovery.Peer, error) {
	request, cancel := dial.WithTimeout(ctx, timeout)
	defer cancel()
	text, err := p.get(request, nil) // nil: there is no earlier answer to compare with.
	if err != nil {
		return nil, err
	}
	peers, unfinished, err := file.Parse(text)
	switch {
	case unfinished:
		e := p.error(discovery.Retry, "the peers document is incomplete")
		e.Details = []string{err.Error()}
		if !errors.Is(err, file.ErrEmpty) { // A document that stays cut off ends as Unusable.
			e.AtDeadline = discovery.Unusable
		}
		return nil, e
	case err != nil:
		e := p.error(discovery.Unusable, "the answer is not a peers document")
		e.Details = []string{err.Error(), fmt.Sprintf("begins with: %q", text[:min(len(text), 60)])}
		return nil, e
	}
	return p.dns.FillFrom(ctx, p.shown, peers, p.env.Size) // It checks for too few, and adds addresses.
}

// statusError classifies a status other than 200.
func (p *provider) statusError(resp *http.Response) error {
	e := p.error(discovery.Unusable, "the server answers %s", resp.Status)
	switch code := resp.StatusCode; {
	case code == http.StatusForbidden && p.options.token == "" && p.options.cert == "":
		// S3 and similar stores answer 403 for a missing object, unless the caller may list the bucket.
		e.Kind, e.AtDeadline = discovery.Retry, discovery.Config
		e.Hints = []string{"check that the document exists and may be read; S3 answers 403 for a missing one", tokenHint}
	case code == http.StatusUnauthorized || code == http.StatusForbidden:
		e.Kind = discovery.Config
		if p.options.token == "" {
			e.Hints = []string{tokenHint}
		} else {
			e.Hints = []string{"check the token in " + p.options.token}
		}
	case code == http.StatusNotFound || code == http.StatusNoContent || code == http.StatusRequestTimeout ||
		code == http.StatusTooEarly || code == http.StatusTooManyRequests || code >= 500:
		e.Kind = discovery.Retry
		e.After = httpget.RetryAfter(resp.Header)
	}
	return e
}

const tokenHint = "no token was sent; if the server needs one, set the option " + optToken

func (p *provider) error(kind discovery.Kind, format string, args ...any) *discovery.Error {
	return &discovery.Error{Kind: kind, Msg: p.shown + ": " + fmt.Sprintf(format, args...)}
}

// get returns the body of a 200 answer. The token and the certificates are read at every try,
// because they may appear late, and change.
//
// A body that ends only when the connection closes may be truncated, and a part of a YAML document
// is often a valid one. Then get asks twice, and both answers must be the same: before is the
// first one, or nil.
func (p *provider) get(ctx context.Context, before []byte) ([]byte, error) {
	client, err := p.client()
	if err != nil {
		return nil, err
	}
	defer client.CloseIdleConnections()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url.String(), http.NoBody)
	if err != nil {
		return nil, p.error(discovery.Config, "%v", hosturl.Cause(err))
	}
	req.Header.Set("Accept", "application/json, application/yaml;q=0.9, text/plain;q=0.5")
	req.Header.Set("User-Agent", "etcdinit")
	if p.options.token != "" {
		var token string
		if token, err = p.token(); err != nil {
			return nil, err
		}
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, p.failed(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, p.statusError(resp)
	}
	// Portals and login forms return their pages with status 200.
	kind, _, err := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	if err == nil && (kind == "text/html" || kind == "application/xhtml+xml") {
		return nil, p.error(discovery.Unusable, "the answer is a page (%s), not a peers document", kind)
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxSize+1))
	if err != nil {
		return nil, p.failed(err)
	}
	if len(text) > maxSize {
		return nil, p.error(discovery.Unusable, "the answer is larger than %d bytes, which is too large for a peers document", maxSize)
	}
	switch {
	case httpget.Delimited(resp) || bytes.Equal(text, before):
		return text, nil
	case before != nil:
		return nil, p.error(discovery.Retry, "two answers without Content-Length differ, one may be cut short")
	}
	if err := sleep.For(ctx, confirmPause); err != nil {
		return nil, p.failed(err)
	}
	return p.get(ctx, text)
}

func (p *provider) token() (string, error) {
	b, err := smallfile.ReadText(p.options.token)
	if err != nil {
		return "", p.error(discovery.Config, "%s: %v", optToken, err)
	}
	token := strings.TrimSpace(string(b))
	if token == "" || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", p.error(discovery.Config, "%s: %s has no token (one line of printable ASCII)", optToken, p.options.token)
	}
	return token, nil
}

func (p *provider) client() (*http.Client, error) {
	conf := &tls.Config{MinVersion: tls.VersionTLS12}
	if path := p.options.ca; path != "" {
		pem, err := smallfile.ReadText(path)
		if err != nil {
			return nil, p.error(discovery.Config, "%s: %v", optCA, err)
		}
		conf.RootCAs = x509.NewCertPool()
		if !conf.RootCAs.AppendCertsFromPEM(pem) {
			return nil, p.error(discovery.Config, "%s: %s has no PEM certificate", optCA, path)
		}
	}
	if p.options.cert != "" {
		pair, err := smallfile.ReadKeyPair(p.options.cert, p.options.key)
		if err != nil {
			return nil, p.error(discovery.Config, "%s: %v", optCert, err)
		}
		conf.Certificates = []tls.Certificate{pair}
	}
	return &http.Client{
		CheckRedirect: p.redirect,
		// No Proxy: a proxy must not decide who the members are.
		Transport: &http.Transport{
			DialContext: p.dial, TLSClientConfig: conf, ForceAttemptHTTP2: true,
			MaxResponseHeaderBytes: 64 << 10, DisableKeepAlives: true,
		},
	}, nil
}

// dial asks the servers of --dns-server, if there are any, like all sources.
func (p *provider) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || len(p.env.DNSServers) == 0 {
		return p.system.Dial(ctx, network, addr)
	}
	pass, err := p.dns.Pass()
	if err != nil {
		return nil, err
	}
	resume := dial.Pause(ctx, dial.LookupTime) // The lookup does not count for the try's timeout.
	found, err := pass.Hosts(ctx, []string{host})
	resume()
	if err != nil {
		return nil, err
	}
	var addrs []string
	for _, ip := range found[hosturl.Canonical(host)].Addrs {
		addrs = append(addrs, net.JoinHostPort(ip.String(), port))
	}
	return dial.InTurn(ctx, network, addrs)
}

func (p *provider) redirect(req *http.Request, via []*http.Request) error {
	if err := httpget.CheckRedirect(req, via, maxRedirects); err != nil {
		return err
	}
	if (p.options.token != "" || p.options.cert != "") && req.URL.Host != via[0].URL.Host {
		const reason = "the server redirects to another host, which must not get our credentials"
		return &httpget.RedirectError{Reason: reason, Target: hosturl.Shown(*req.URL)}
	}
	return nil
}

// failed describes a request without an answer.
func (p *provider) failed(err error) error {
	if refused, ok := errors.AsType[*httpget.RedirectError](err); ok {
		e := p.error(discovery.Unusable, "%s", refused.Reason)
		e.Details = []string{"redirect to: " + refused.Target}
		return e
	}
	e := p.error(discovery.Retry, "no answer")
	e.Err = hosturl.Cause(err)
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok { // The clock may not be set yet, so retry.
		e.AtDeadline = discovery.Unusable
	}
	return e
}

// The options in the query of a source.
const (
	prefix   = "etcdinit-"
	optCA    = prefix + "ca-file"
	optToken = prefix + "token-file"
	optCert  = prefix + "cert-file"
	optKey   = prefix + "key-file"
)

// options are paths; "" if not set.
type options struct {
	ca, token, cert, key string
}

// readOptions removes our options from a query and leaves the rest unchanged.
func readOptions(query string) (o options, rest string, err error) {
	var others []string
	for part := range strings.SplitSeq(query, "&") {
		if !strings.HasPrefix(part, prefix) {
			if part != "" {
				others = append(others, part)
			}
			continue
		}
		key, raw, _ := strings.Cut(part, "=")
		value, err := url.QueryUnescape(raw)
		if err != nil {
			return o, "", fmt.Errorf("option %s: %w", hosturl.ExcerptName(key), err)
		}
		field := map[string]*string{optCA: &o.ca, optToken: &o.token, optCert: &o.cert, optKey: &o.key}[key]
		switch {
		case field == nil:
			return o, "", fmt.Errorf("option %s: unknown; known are %s, %s, %s, %s",
				hosturl.ExcerptName(key), optCA, optToken, optCert, optKey)
		case *field != "":
			return o, "", fmt.Errorf("option %s is given twice", key)
		case !filepath.IsAbs(value): // The value may be the token or the key itself.
			return o, "", fmt.Errorf("option %s: the value is not an absolute path", key)
		}
		*field = value
	}
	if (o.cert == "") != (o.key == "") {
		return o, "", fmt.Errorf("options %s and %s must be used together", optCert, optKey)
	}
	return o, strings.Join(others, "&"), nil
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback()
}
