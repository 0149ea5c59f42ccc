package etcdclient

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdinit/etcdinit/internal/base/dial"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

// MoveLeader makes another voter the leader, and returns when it is. Only the leader accepts this
// request.
func (c *Client) MoveLeader(ctx context.Context, leader Member, to types.ID) error {
	ctx, cancel := context.WithTimeout(ctx, CallTime)
	defer cancel()
	endpoint, _, err := c.reach(ctx, leader)
	if err != nil {
		return err
	}
	var m clientv3.Maintenance
	if m, err = c.maintenanceAt(ctx, endpoint); err == nil {
		_, err = m.MoveLeader(ctx, uint64(to))
	}
	return failure("move the leadership from "+endpoint+" to member "+to.String(), err)
}

// CannotAsk describes a failed request to one member: "cannot ask URL: REASON".
func CannotAsk(m Member, err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		err = e.Err
	}
	return strings.TrimSpace("cannot ask "+strings.Join(m.ClientURLs, ",")) + ": " + err.Error()
}

// Quota reads the limit of a member's database from its metrics, in bytes. It is 0 if there is no
// limit. A status has the quota only from etcd 3.6 on.
func (c *Client) Quota(ctx context.Context, endpoint string) (int64, error) {
	found, err := c.metrics(ctx, endpoint)
	if err != nil {
		return 0, err
	}
	quota, ok := found.value("etcd_server_quota_backend_bytes")
	if !ok {
		return 0, metricsError(endpoint, errors.New("they contain no quota"))
	}
	return max(int64(quota), 0), nil
}

// CertificateExpiry returns when the certificate that is served at an https URL expires. It also
// does so for a certificate that fails verification. Nothing is sent after the handshake.
func (c *Client) CertificateExpiry(ctx context.Context, url string) (time.Time, error) {
	u, ok := hosturl.Split(url)
	if !ok || u.Scheme != "https" {
		return time.Time{}, fmt.Errorf("%s is not an https URL", url)
	}
	conn, err := c.access.dialTLS(ctx, u.Addr())
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return e.UnverifiedCertificates[0].NotAfter, nil
	}
	if err != nil {
		return time.Time{}, failure("read the certificate at "+url, err)
	}
	defer conn.Close()
	secured, ok := conn.(*tls.Conn)
	if !ok {
		return time.Time{}, fmt.Errorf("the connection to %s has no TLS state", url)
	}
	return secured.ConnectionState().PeerCertificates[0].NotAfter, nil
}

// Acknowledged asks the leader at endpoint for the last committed entry that a member has confirmed
// to be on its disk. It is 0 if the member has confirmed none to this leader. etcd publishes that
// only in /debug/vars.
func (c *Client) Acknowledged(ctx context.Context, endpoint string, member types.ID) (uint64, error) {
	ctx, cancel := dial.WithTimeout(ctx, CallTime)
	defer cancel()
	what := "read the raft status of " + endpoint
	page, err := c.access.get(ctx, what, strings.TrimSuffix(endpoint, "/")+"/debug/vars")
	if err != nil {
		return 0, err
	}
	var vars struct {
		Raft struct {
			Commit   uint64 `json:"commit"`
			Progress map[string]struct {
				Match uint64 `json:"match"`
			} `json:"progress"`
		} `json:"raft.status"`
	}
	if err := json.Unmarshal(page, &vars); err != nil {
		return 0, failure(what, err)
	}
	// A later leader may replace the entries that are not committed.
	return min(vars.Raft.Progress[member.String()].Match, vars.Raft.Commit), nil
}
