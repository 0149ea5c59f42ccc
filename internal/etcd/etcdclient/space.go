package etcdclient

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// connectionTo returns a connection that leads to this very member.
func (c *Client) connectionTo(ctx context.Context, m Member) (*grpc.ClientConn, error) {
	endpoint, _, err := c.reach(ctx, m)
	return c.single[endpoint], err
}

// Defragment rewrites a member's database without its free pages. It has no time limit. The member
// answers nothing meanwhile, and continues if ctx ends.
func (c *Client) Defragment(ctx context.Context, m Member) error {
	conn, err := c.connectionTo(ctx, m)
	if err != nil {
		return err
	}
	_, err = etcdserverpb.NewMaintenanceClient(conn).Defragment(ctx, &etcdserverpb.DefragmentRequest{})
	return failure("defragment "+m.Name, err)
}

// Compact discards the cluster's history before a revision, and returns when this member has removed
// it from its database. etcd also waits for that if the revision is already compacted.
func (c *Client) Compact(ctx context.Context, m Member, revision int64) error {
	conn, err := c.connectionTo(ctx, m)
	if err != nil {
		return err
	}
	_, err = etcdserverpb.NewKVClient(conn).Compact(ctx, &etcdserverpb.CompactionRequest{Revision: revision, Physical: true})
	if errors.Is(etcdError(err), rpctypes.ErrCompacted) {
		return nil
	}
	return failure("compact the history on "+m.Name, err)
}

// Disarm clears one alarm.
func (c *Client) Disarm(ctx context.Context, alarm Alarm) error {
	ctx, cancel := context.WithTimeout(ctx, CallTime)
	defer cancel()
	kind := etcdserverpb.AlarmType(etcdserverpb.AlarmType_value[string(alarm.Kind)])
	_, err := c.v3.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: uint64(alarm.Member), Alarm: kind})
	return failure("disarm the alarm "+string(alarm.Kind), err)
}
