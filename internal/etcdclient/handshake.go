package etcdclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"syscall"
	"time"

	"github.com/etcdinit/etcdinit/internal/hosturl"
)

// greeting is the beginning of HTTP/2: its preface and an empty SETTINGS frame. In TLS 1.3, a
// server refuses the client's certificate only after the handshake, and etcd sends nothing
// before it has read this.
const greeting = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"

// explained is like failure, but finds out why no endpoint has answered.
// gRPC repeats a failed handshake until the
// time is up, and then reports only the timeout. This reports what is wrong with the
// certificates if each reachable endpoint refuses them, or is refused.
func explained(ctx context.Context, what string, err error, endpoints []string, a Access) error {
	err = failure(what, err)
	if ReasonOf(err) != Unreachable {
		return err
	}
	ctx = context.WithoutCancel(ctx) // its time is over
	var refused error
	for _, endpoint := range endpoints {
		switch herr := a.handshake(ctx, endpoint); {
		case herr == nil:
			return err
		case errors.Is(herr, syscall.ECONNREFUSED) && refused == nil:
			refused = &Error{Unreachable, what, herr}
		case reasonFor(herr) == Denied:
			refused = &Error{Denied, what, herr}
		}
	}
	return cmp.Or(refused, err)
}

// handshake tries a connection to an endpoint, and over https the greetings of TLS and HTTP/2.
func (a Access) handshake(ctx context.Context, endpoint string) error {
	u, _ := hosturl.Split(endpoint)
	ctx, cancel := context.WithTimeout(ctx, DialTime)
	defer cancel()
	raw, err := a.dialSoon(ctx, "tcp", u.Addr())
	if err != nil {
		return err
	}
	if u.Scheme != "https" {
		return raw.Close()
	}
	conf, err := a.tls()
	if err != nil {
		return errors.Join(err, raw.Close())
	}
	conf.ServerName, conf.NextProtos = u.Host, []string{"h2"}
	conn := tls.Client(raw, conf)
	defer conn.Close()
	if err = conn.SetDeadline(time.Now().Add(DialTime)); err != nil {
		return err
	}
	if err = conn.HandshakeContext(ctx); err != nil {
		return err
	}
	if _, err = conn.Write([]byte(greeting)); err != nil {
		return err
	}
	_, err = conn.Read(make([]byte, 1))
	return err
}
