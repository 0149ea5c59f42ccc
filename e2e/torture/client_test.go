//go:build e2e

package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// client talks to the etcd of its own host, which it always reaches. It never repeats a
// request: each request in the history was sent once.
type client struct {
	n    *node
	id   int
	rng  *rand.Rand
	conn *grpc.ClientConn
	kv   pb.KVClient
	seen map[string]string // the last values it saw, to swap
	nth  int
	fill int // large values that are still to be written
}

// dialEtcd connects to the etcd of a host, whenever one runs there.
func dialEtcd(h *lab.Host) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///127.0.0.1:2379",
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) { return h.Dial(ctx, "tcp", addr) }),
		grpc.WithConnectParams(grpc.ConnectParams{
			MinConnectTimeout: time.Second,
			Backoff:           backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 1.2, MaxDelay: 100 * time.Millisecond},
		}),
		grpc.WithDisableRetry(), grpc.WithDisableServiceConfig())
}

func (c *cluster) newClient(n *node) *client {
	conn, err := dialEtcd(n.Host)
	require.NoError(c.t, err)
	k := &client{
		n: n, id: len(c.clients), rng: rand.New(rand.NewPCG(c.s.seed, 1000+uint64(len(c.clients)))), conn: conn, kv: pb.NewKVClient(conn),
		seen: map[string]string{},
	}
	if len(c.clients) == 0 && c.s.seed%3 != 0 {
		k.fill = 12
	}
	c.clients = append(c.clients, k)
	return k
}

const (
	callLimit = time.Second
	hotKeys   = 3
	epoch     = 1500 * time.Millisecond
)

// loop writes and reads through its host until the context ends.
func (k *client) loop(ctx context.Context) {
	for ctx.Err() == nil {
		k.n.mu.Lock()
		etcd := k.n.isEtcd
		k.n.mu.Unlock()
		wait := time.Duration(10+k.rng.IntN(40)) * time.Millisecond
		if etcd && !k.n.c.quiet.Load() {
			if k.fill > 0 {
				k.load(ctx)
				continue
			}
			r := k.next()
			k.call(ctx, r)
			k.n.c.history.add(r)
			if r.outcome != ok {
				wait += 50 * time.Millisecond
			}
		}
		k.n.sleep(ctx, wait)
	}
}

// load writes a large value that no history has. With more than 1 MB of data, a joining member
// gets the database of a follower.
func (k *client) load(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	if _, err := k.kv.Put(ctx, &pb.PutRequest{Key: fmt.Appendf(nil, "load%d", k.fill), Value: make([]byte, 100_000)}); err != nil {
		k.n.sleep(ctx, 50*time.Millisecond)
		return
	}
	k.fill--
}

// next is the next request: a few keys are used all the time, others only for a short time, so
// that their last value stays.
func (k *client) next() *record {
	key := fmt.Sprintf("hot%d", k.rng.IntN(hotKeys))
	if k.rng.IntN(5) > 1 {
		key = fmt.Sprintf("t%02d-%d", k.n.c.now()/epoch, k.rng.IntN(hotKeys))
	}
	k.nth++
	r := &record{client: k.id, host: k.n.Name, key: key, value: fmt.Sprintf("%s.%d", k.n.Name, k.nth)}
	switch k.rng.IntN(5) {
	case 0, 1:
		r.action = put
	case 2:
		r.action, r.old = swap, k.seen[key]
	default:
		r.action, r.value = get, ""
	}
	return r
}

// call sends a request and records the result.
func (k *client) call(ctx context.Context, r *record) {
	c := k.n.c
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	var err error
	var header *pb.ResponseHeader
	k.n.mu.Lock()
	since, on := k.n.etcdAt, k.n.etcdOn
	if on != nil && !on.added {
		r.member, r.disk = k.n.member, on.id
	}
	k.n.mu.Unlock()
	r.call = c.now()
	switch r.action {
	case put:
		var resp *pb.PutResponse
		if resp, err = k.kv.Put(ctx, &pb.PutRequest{Key: []byte(r.key), Value: []byte(r.value)}); err == nil {
			header = resp.GetHeader()
		}
	case get:
		var resp *pb.RangeResponse
		if resp, err = k.kv.Range(ctx, &pb.RangeRequest{Key: []byte(r.key), Serializable: r.serializable}); err == nil {
			header = resp.GetHeader()
			for _, kv := range resp.GetKvs() {
				r.got = string(kv.GetValue())
			}
		}
	case swap:
		var resp *pb.TxnResponse
		if resp, err = k.kv.Txn(ctx, swapRequest(r)); err == nil {
			header, r.swapped = resp.GetHeader(), resp.GetSucceeded()
			for _, done := range resp.GetResponses() {
				for _, kv := range done.GetResponseRange().GetKvs() {
					r.got = string(kv.GetValue())
				}
			}
		}
	}
	r.ret = c.now()
	k.n.mu.Lock()
	if k.n.etcdAt != since { // another member may have answered
		r.disk = 0
	}
	k.n.mu.Unlock()
	if err == nil && r.disk != 0 && on.archived {
		c.found("stale answer", "%s: etcd answers from disk %d of an earlier cluster", k.n.Name, on.id)
	}
	switch {
	case err == nil:
		r.cluster = header.GetClusterId()
		r.revision = header.GetRevision()
		k.remember(r)
	case neverSent(err):
		r.outcome, r.err = failed, err.Error()
	default:
		r.outcome, r.err = unknown, err.Error()
	}
}

func swapRequest(r *record) *pb.TxnRequest {
	is := &pb.Compare{
		Key: []byte(r.key), Result: pb.Compare_EQUAL, Target: pb.Compare_VALUE, TargetUnion: &pb.Compare_Value{Value: []byte(r.old)},
	}
	if r.old == "" {
		is.Target, is.TargetUnion = pb.Compare_VERSION, &pb.Compare_Version{}
	}
	return &pb.TxnRequest{
		Compare: []*pb.Compare{is},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(r.key)}}}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(r.key), Value: []byte(r.value)}}}},
	}
}

func (k *client) remember(r *record) {
	switch {
	case r.action == get, r.action == swap && !r.swapped:
		k.seen[r.key] = r.got
	case r.writes():
		k.seen[r.key] = r.value
	}
	k.n.mu.Lock()
	defer k.n.mu.Unlock()
	k.n.okAt = r.ret
}

// neverSent reports whether a call surely had no effect, because there was no connection.
func neverSent(err error) bool {
	return strings.Contains(err.Error(), "error while dialing") || strings.Contains(err.Error(), "Error while dialing")
}

// hash is the hash of the member's whole store, and its revision.
func (k *client) hash(ctx context.Context, revision int64) (sum uint32, at int64, cluster uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	resp, err := pb.NewMaintenanceClient(k.conn).HashKV(ctx, &pb.HashKVRequest{Revision: revision})
	if err != nil {
		return 0, 0, 0, err
	}
	return resp.GetHash(), resp.GetHeader().GetRevision(), resp.GetHeader().GetClusterId(), nil
}

// memberAt is the ID of the voter that this member's etcd lists for a peer URL; 0 if there is
// none. It needs no quorum.
func (k *client) memberAt(ctx context.Context, url string) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	list, err := pb.NewClusterClient(k.conn).MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return 0, err
	}
	for _, m := range list.GetMembers() {
		if slices.Contains(m.GetPeerURLs(), url) && !m.GetIsLearner() {
			return m.GetID(), nil
		}
	}
	return 0, nil
}

// replace removes a member and adds one with its name as a learner.
func (k *client) replace(ctx context.Context, name, url string) error {
	api := pb.NewClusterClient(k.conn)
	list, err := api.MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return err
	}
	for _, m := range list.GetMembers() {
		if strings.Contains(strings.Join(m.GetPeerURLs(), " "), "//"+name+".") {
			if m.GetIsLearner() {
				return nil // an answer was lost
			}
			if _, err = api.MemberRemove(ctx, &pb.MemberRemoveRequest{ID: m.GetID()}); err != nil {
				return err
			}
		}
	}
	_, err = api.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: []string{url}, IsLearner: true})
	return err
}

// promote makes the learner a member that votes.
func (k *client) promote(ctx context.Context) error {
	api := pb.NewClusterClient(k.conn)
	list, err := api.MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return err
	}
	for _, m := range list.GetMembers() {
		if m.GetIsLearner() {
			_, err := api.MemberPromote(ctx, &pb.MemberPromoteRequest{ID: m.GetID()})
			return err
		}
	}
	return nil
}

var errNobody = errors.New("no member serves")
