package etcdclient

import (
	"context"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

const (
	// readFailover is how long a read may go unanswered before the next endpoint gets it too.
	readFailover = time.Second
	// writeFailover is the same for a request that adds an entry to the log. It is longer, so that a
	// distant cluster gets no second entry.
	writeFailover = 3 * time.Second
)

// withFailover returns the first result of a request that does no harm if it is repeated. A stuck member
// accepts a request and never answers, so the request is sent again after each pause. gRPC takes the
// connected endpoints in turn. The earlier attempts continue, because the whole cluster may be slow.
func withFailover[T any](
	ctx context.Context, endpoints []string, pause time.Duration, request func(context.Context) (T, error),
) (T, error) {
	if len(endpoints) < 2 {
		return request(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		value T
		err   error
	}
	first := make(chan result, 1)
	for {
		go func() {
			value, err := request(ctx)
			select {
			case first <- result{value, err}:
			default:
			}
		}()
		select {
		case r := <-first:
			return r.value, r.err
		case <-time.After(pause):
		}
	}
}

// loginFailover applies withFailover to the logins that the client library sends by itself.
func loginFailover(endpoints []string) grpc.UnaryClientInterceptor {
	return func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker,
		opts ...grpc.CallOption,
	) error {
		login, isLogin := reply.(*etcdserverpb.AuthenticateResponse)
		if !isLogin {
			return invoke(ctx, method, req, reply, conn, opts...)
		}
		// Every attempt would write to the one variable of this option, which the library only logs.
		opts = slices.DeleteFunc(slices.Clone(opts), func(o grpc.CallOption) bool {
			_, recordsPeer := o.(grpc.PeerCallOption)
			return recordsPeer
		})
		answer, err := withFailover(ctx, endpoints, writeFailover, func(ctx context.Context) (*etcdserverpb.AuthenticateResponse, error) {
			own := new(etcdserverpb.AuthenticateResponse)
			return own, invoke(ctx, method, req, own, conn, opts...)
		})
		login.Header = answer.GetHeader()
		login.Token = answer.GetToken()
		return err
	}
}
