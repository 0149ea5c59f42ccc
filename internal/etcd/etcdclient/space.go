package etcdclient

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// connectionTo returns a connection that leads to this very member.
func (c *Client) connectionTo(ctx context.Context, m Member) (*grpc.ClientConn, error) {
	endpoint, _, err := c.reach(ctx, m)
	return c.endpointConns[endpoint], err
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

// ErrFutureRevision means that a member has not reached the revision of a compaction.
var ErrFutureRevision = rpctypes.ErrFutureRev

// Compact discards the cluster's history before a revision, and returns when this member has removed
// it from its database. etcd also waits for that if the revision is already compacted.
func (c *Client) Compact(ctx context.Context, m Member, revision int64) error {
	conn, err := c.connectionTo(ctx, m)
	if err != nil {
		return err
	}
	_, err = etcdserverpb.NewKVClient(conn).Compact(ctx, &etcdserverpb.CompactionRequest{Revision: revision, Physical: true})
	switch known := etcdError(err); {
	case errors.Is(known, rpctypes.ErrCompacted):
		return nil
	case errors.Is(known, ErrFutureRevision):
		err = known
	}
	return failure("compact the history on "+m.Name, err)
}

// Activity is the long-running work of a member.
type Activity struct {
	SendsSnapshot bool // to a client or to another member
	Defragments   bool // etcd 3.4 does not report it
}

// ActivityOf reads from a member's metrics what it is doing.
func (c *Client) ActivityOf(ctx context.Context, m Member) (Activity, error) {
	var err error = &Error{Unreachable, "ask " + m.Name, errors.New("it has published no client URL")}
	for _, endpoint := range c.routesTo(m) {
		var found samples
		if found, err = c.samplesOf(ctx, endpoint, m.ID); err != nil {
			continue
		}
		snapshot := map[string]string{"grpc_service": "etcdserverpb.Maintenance", "grpc_method": "Snapshot"}
		toClients := found.sum("grpc_server_started_total", snapshot) - found.sum("grpc_server_handled_total", snapshot)
		toMembers := found.sum("etcd_network_snapshot_send_inflights_total", nil)
		return Activity{SendsSnapshot: toClients > 0 || toMembers > 0, Defragments: found.sum("etcd_disk_defrag_inflight", nil) > 0}, nil
	}
	return Activity{}, err
}

// TestWrite checks that a member accepts a write of the given size, and changes no key. If a quota
// refuses the write, etcd raises the alarm NOSPACE, and the error is ErrNoSpace.
func (c *Client) TestWrite(ctx context.Context, m Member, size int64) error {
	ctx, cancel := context.WithTimeout(ctx, CallTime)
	defer cancel()
	conn, err := c.connectionTo(ctx, m)
	if err != nil {
		return err
	}
	put := &etcdserverpb.PutRequest{Key: []byte("etcdinit"), Value: make([]byte, size)}
	// A transaction without a condition never runs its Failure branch, but etcd counts the branch against the quota.
	request := &etcdserverpb.TxnRequest{Failure: []*etcdserverpb.RequestOp{{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: put}}}}
	_, err = etcdserverpb.NewKVClient(conn).Txn(ctx, request)
	known := etcdError(err)
	if errors.Is(known, ErrNoSpace) {
		err = ErrNoSpace
	} else if size > 0 && (errors.Is(known, rpctypes.ErrRequestTooLarge) || status.Code(err) == codes.ResourceExhausted) {
		return c.TestWrite(ctx, m, size/2) // the member has a lower max-request-bytes
	}
	return failure("test a write through "+m.Name, err)
}

// Disarm clears one alarm.
func (c *Client) Disarm(ctx context.Context, alarm Alarm) error {
	ctx, cancel := context.WithTimeout(ctx, CallTime)
	defer cancel()
	kind := etcdserverpb.AlarmType(etcdserverpb.AlarmType_value[string(alarm.Kind)])
	_, err := c.v3.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: uint64(alarm.Member), Alarm: kind})
	return failure("disarm the alarm "+string(alarm.Kind), err)
}
