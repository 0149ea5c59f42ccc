package etcdclient

import (
	"context"

	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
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
	if m, err = c.only(ctx, endpoint); err == nil {
		_, err = m.MoveLeader(ctx, uint64(to))
	}
	return failure("move the leadership to member "+to.String(), err)
}
