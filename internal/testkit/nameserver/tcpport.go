package nameserver

import (
	"context"
	"errors"
	"io"
	"net"
)

// tcpPort is a port of loopback that the kernel assigns to no other socket until it is closed.
type tcpPort interface {
	io.Closer
	Addr() net.Addr
}

// takeTCPPort returns a net.Listener, or with refusing a port that refuses every connection.
func takeTCPPort(refusing bool) (tcpPort, error) {
	loopback := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}
	l, err := net.Listen("tcp4", loopback.String())
	if err != nil || !refusing {
		return l, err
	}
	dialer := net.Dialer{LocalAddr: loopback}
	conn, err := dialer.DialContext(context.Background(), "tcp4", l.Addr().String())
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return refusingPort{conn: conn, otherEnd: l}, nil
}

// refusingPort is the local port of an idle connection. A port that is merely unused could go to the listener
// of another test, which would then answer.
type refusingPort struct {
	conn     net.Conn
	otherEnd net.Listener
}

func (p refusingPort) Addr() net.Addr { return p.conn.LocalAddr() }

func (p refusingPort) Close() error { return errors.Join(p.conn.Close(), p.otherEnd.Close()) }
