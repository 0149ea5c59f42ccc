package etcdclient

import (
	"context"
	"fmt"
	"net/http"
	"strings"
)

// ServesV2 reports whether the member at endpoint serves the v2 API. It needs no quorum and no
// user, and reads no key: the v2 API marks even its refusals with the cluster ID.
func (c *Client) ServesV2(ctx context.Context, endpoint string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, DialTime)
	defer cancel()
	what := "ask " + endpoint + " for the v2 API"
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, strings.TrimSuffix(endpoint, "/")+"/v2/keys", http.NoBody)
	if err != nil {
		return false, &Error{Reason: Other, What: what, Err: err}
	}
	resp, err := c.access.roundTrip(req)
	if err != nil {
		return false, &Error{Reason: Unreachable, What: what, Err: err}
	}
	defer resp.Body.Close()
	switch {
	case resp.Header.Get("X-Etcd-Cluster-ID") != "":
		return true, nil
	case resp.StatusCode == http.StatusNotFound:
		return false, nil
	}
	return false, &Error{Reason: Other, What: what, Err: fmt.Errorf("HTTP %s", resp.Status)}
}
