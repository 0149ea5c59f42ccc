package etcdclient

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// LeaseID identifies a lease.
type LeaseID int64

// The causes of a failed request about a lease, for errors.Is.
var (
	ErrLeaseExists   = rpctypes.ErrLeaseExist
	ErrLeaseNotFound = rpctypes.ErrLeaseNotFound
	ErrNoSpace       = rpctypes.ErrNoSpace
)

// GrantLease creates a lease with the given ID. The error is ErrLeaseExists if there is one, and
// otherwise ErrNoSpace if a database is full.
func (c *Client) GrantLease(ctx context.Context, id LeaseID, ttl time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, CallTime)
	defer cancel()
	request := &etcdserverpb.LeaseGrantRequest{ID: int64(id), TTL: int64(ttl.Seconds())}
	_, err := etcdserverpb.NewLeaseClient(c.v3.ActiveConnection()).LeaseGrant(ctx, request, grpc.WaitForReady(true))
	if err = rpctypes.Error(err); errors.Is(err, ErrNoSpace) { // etcd checks the quota before the ID
		if lease, askErr := c.v3.TimeToLive(ctx, clientv3.LeaseID(id)); askErr != nil {
			err = askErr
		} else if lease.TTL >= 0 {
			err = ErrLeaseExists
		}
	}
	return failure("take a lease", err)
}

// RenewLease restarts the time of a lease. It may be called while another request is running.
func (c *Client) RenewLease(ctx context.Context, id LeaseID) error {
	ctx, cancel := context.WithTimeout(ctx, DialTime)
	defer cancel()
	_, err := c.v3.KeepAliveOnce(ctx, clientv3.LeaseID(id))
	return failure("renew a lease", err)
}

// RevokeLease deletes a lease.
func (c *Client) RevokeLease(ctx context.Context, id LeaseID) error {
	ctx, cancel := context.WithTimeout(ctx, DialTime)
	defer cancel()
	_, err := c.v3.Revoke(ctx, clientv3.LeaseID(id))
	return failure("revoke a lease", err)
}
