package etcdclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"syscall"

	"github.com/etcdinit/etcdinit/internal/base/dial"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

// pageLimit is how many bytes of an HTTP response are read.
const pageLimit = 16 << 20

// metrics reads the metrics of the member at endpoint.
func (c *Client) metrics(ctx context.Context, endpoint string) (samples, error) {
	ctx, cancel := dial.WithTimeout(ctx, CallTime)
	defer cancel()
	found, err := c.access.metricsAt(ctx, endpoint)
	if err != nil && len(c.access.MetricsListeners) > 0 && !errors.Is(err, syscall.ECONNREFUSED) && ctx.Err() == nil {
		if other, ok := c.metricsElsewhere(ctx, endpoint); ok {
			return other, nil
		}
	}
	return found, err
}

// metricsElsewhere is for a member with listen-client-http-urls, whose client URL serves only gRPC.
// It tries the ports of this node's configuration on that member's hosts. That is a guess, so a page
// counts only if it has the member's ID.
func (c *Client) metricsElsewhere(ctx context.Context, endpoint string) (samples, bool) {
	status, err := c.reportedStatus(ctx, endpoint)
	if err != nil {
		return nil, false
	}
	hosts := []string{hosturl.Host(endpoint)}
	if list, err := c.LocalList(ctx); err == nil {
		m, _ := list.ByID(status.MemberID)
		for _, u := range m.PeerURLs {
			hosts = append(hosts, hosturl.Host(u))
		}
	}
	var urls []string
	for _, l := range c.access.MetricsListeners {
		for _, host := range hosts {
			if u := l.URL(host); !l.Unix() && host != "" && !slices.Contains(urls, u) {
				urls = append(urls, u)
			}
		}
	}
	return firstAnswer(ctx, urls, func(ctx context.Context, url string) (samples, bool) {
		found, err := c.access.metricsAt(ctx, url)
		return found, err == nil && found.belongTo(status.MemberID)
	})
}

// metricsAt reads /metrics of a URL.
func (a Access) metricsAt(ctx context.Context, url string) (samples, error) {
	page, err := a.get(ctx, "read the metrics of "+url, strings.TrimSuffix(url, "/")+"/metrics")
	if err != nil {
		return nil, err
	}
	found, err := parseSamples(page)
	return found, metricsError(url, err)
}

// metricsError reports a problem with the contents of a member's metrics. It is nil if err is nil.
func metricsError(url string, err error) error {
	if err == nil {
		return nil
	}
	return &Error{Other, "read the metrics of " + url, err}
}

// get returns the body of a page.
func (a Access) get(ctx context.Context, what, url string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, &Error{Other, what, err}
	}
	resp, err := a.roundTrip(req)
	if has[*fileError](err) {
		return nil, &Error{Denied, what, err}
	}
	if err != nil {
		return nil, &Error{Unreachable, what, err}
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, &Error{Other, what, fmt.Errorf("HTTP %s", resp.Status)}
	}
	page, err := io.ReadAll(io.LimitReader(resp.Body, pageLimit))
	if err != nil {
		return nil, &Error{Other, what, err}
	}
	return page, nil
}
