package etcdclient

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"syscall"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

// metrics reads the metrics of the member at endpoint.
func (c *Client) metrics(ctx context.Context, endpoint string, read func(io.Reader) error) error {
	ctx, cancel := context.WithTimeout(ctx, CallTime)
	defer cancel()
	page, err := c.access.metricsPage(ctx, endpoint)
	if err != nil && len(c.access.MetricsListeners) > 0 && !errors.Is(err, syscall.ECONNREFUSED) && ctx.Err() == nil {
		if other, found := c.metricsElsewhere(ctx, endpoint); found {
			page = other
			err = nil
		}
	}
	if err != nil {
		return err
	}
	if err := read(bytes.NewReader(page)); err != nil {
		return &Error{Other, "read the metrics of " + endpoint, err}
	}
	return nil
}

// metricsElsewhere is for a member with listen-client-http-urls, whose client URL serves only gRPC.
// It tries the ports of this node's configuration on that member's hosts. That is a guess, so a page
// counts only if it has the member's ID.
func (c *Client) metricsElsewhere(ctx context.Context, endpoint string) (page []byte, found bool) {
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
	return firstAnswer(ctx, urls, func(ctx context.Context, url string) ([]byte, bool) {
		page, err := c.access.metricsPage(ctx, url)
		return page, err == nil && isPageOf(page, status.MemberID)
	})
}

// isPageOf reports whether a page of metrics is from this member.
func isPageOf(page []byte, id types.ID) bool {
	return bytes.Contains(page, []byte("\netcd_server_id{server_id=\""+id.String()+"\"} 1\n"))
}

// metricsPage returns /metrics of a URL.
func (a Access) metricsPage(ctx context.Context, url string) ([]byte, error) {
	return a.get(ctx, "read the metrics of "+url, strings.TrimSuffix(url, "/")+"/metrics")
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
	page, err := io.ReadAll(io.LimitReader(resp.Body, peersLimit))
	if err != nil {
		return nil, &Error{Other, what, err}
	}
	return page, nil
}
