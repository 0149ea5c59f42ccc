package etcdclient

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/dial"
)

// ServesV2 reports whether the member at endpoint serves the v2 API. It needs no quorum and no
// user, and reads no key: the v2 API marks even its refusals with the cluster ID.
func (c *Client) ServesV2(ctx context.Context, endpoint string) (bool, error) {
	serves, _, err := c.askV2(ctx, http.MethodHead, endpoint)
	return serves, err
}

// HasV2Keys reports whether the member at endpoint serves keys through the v2 API. A refusal counts,
// because the users of that API are stored among its keys.
func (c *Client) HasV2Keys(ctx context.Context, endpoint string) (bool, error) {
	_, has, err := c.askV2(ctx, http.MethodGet, endpoint)
	return has, err
}

// v2ListLimit is how many bytes of the top directory of the v2 API are read. A longer one has keys.
const v2ListLimit = 4 << 10

func (c *Client) askV2(ctx context.Context, method, endpoint string) (serves, hasKeys bool, err error) {
	ctx, cancel := dial.WithTimeout(ctx, DialTime)
	defer cancel()
	what := "ask " + endpoint + " for the v2 API"
	req, err := http.NewRequestWithContext(ctx, method, strings.TrimSuffix(endpoint, "/")+"/v2/keys", http.NoBody)
	if err != nil {
		return false, false, &Error{Reason: Other, What: what, Err: err}
	}
	resp, err := c.access.roundTrip(req)
	if err != nil {
		return false, false, &Error{Reason: Unreachable, What: what, Err: err}
	}
	defer resp.Body.Close()
	switch {
	case resp.Header.Get("X-Etcd-Cluster-ID") != "":
		body, _ := io.ReadAll(io.LimitReader(resp.Body, v2ListLimit)) // a broken answer shows no key
		var top struct{ Node struct{ Nodes []struct{} } }
		listed := json.Unmarshal(body, &top) == nil && len(top.Node.Nodes) > 0
		return true, listed || len(body) == v2ListLimit || resp.StatusCode == http.StatusUnauthorized, nil
	case resp.StatusCode == http.StatusNotFound:
		return false, false, nil
	}
	return false, false, &Error{Reason: Other, What: what, Err: fmt.Errorf("HTTP %s", resp.Status)}
}
