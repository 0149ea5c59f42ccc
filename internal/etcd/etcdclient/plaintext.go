package etcdclient

import (
	"context"
	"io"

	"github.com/etcdinit/etcdinit/internal/base/dial"
)

// An HTTP/2 server begins with a SETTINGS frame. The type is the fourth byte of a frame's header.
const (
	frameHeaderSize = 9
	frameTypeOffset = 3
	settingsFrame   = 0x4
)

// OnlyPlainText reports whether the server at host:port fails the TLS handshake, but answers HTTP/2
// without TLS. It is false for a server that does not answer. It sends no request and no password.
func (a Access) OnlyPlainText(ctx context.Context, addr string) bool {
	if conn, err := a.dialTLS(ctx, addr, "h2"); err == nil {
		_ = conn.Close() // nothing was sent
		return false
	}
	ctx, cancel := dial.WithTimeout(ctx, DialTime)
	defer cancel()
	conn, err := a.dial(ctx, "tcp", addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // ends the read below
	if _, err := io.WriteString(conn, http2Preface); err != nil {
		return false
	}
	var header [frameHeaderSize]byte
	_, err = io.ReadFull(conn, header[:])
	return err == nil && header[frameTypeOffset] == settingsFrame
}
