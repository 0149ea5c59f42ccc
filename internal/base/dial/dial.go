// Package dial connects to a host that has several known addresses. It tries them in order and
// divides the timeout among them, so that one unreachable address does not hide the others.
package dial

import (
	"context"
	"net"
	"time"
)

// InTurn dials one address (host:port) after the other and returns the first connection. Each gets
// its share of the remaining time: an address that drops packets must not use up the time of the
// next one. Without addresses, both results are nil.
func InTurn(ctx context.Context, network string, addrs []string) (conn net.Conn, err error) {
	for i, addr := range addrs {
		var d net.Dialer
		if deadline, ok := ctx.Deadline(); ok {
			d.Timeout = time.Until(deadline) / time.Duration(len(addrs)-i)
		}
		conn, err = d.DialContext(ctx, network, addr)
		if err == nil {
			return conn, nil
		}
	}
	return nil, err
}
