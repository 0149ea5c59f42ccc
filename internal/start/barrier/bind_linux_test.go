package barrier

import (
	"context"
	"net"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/freeport"
)

// A child process has a copy of the listener's descriptor between its fork and its exec.
func TestCloseFreesTheAddressDespiteACopyOfTheSocket(t *testing.T) {
	addr := freeport.Addr(t)
	urls := []string{"http://" + addr}
	listenAndCopy := func(ctx context.Context, network, addr string) (net.Listener, error) {
		l, err := new(net.ListenConfig).Listen(ctx, network, addr)
		require.NoError(t, err)
		tcp, ok := l.(*net.TCPListener)
		require.True(t, ok)
		copied, err := tcp.File()
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, copied.Close()) })
		return l, nil
	}
	b, err := Open(t.Context(), Config{Plan: planAt(urls, 0), Listen: urls, Bind: listenAndCopy, Log: logger(t)})
	require.NoError(t, err)
	require.NoError(t, b.Close())

	next, err := new(net.ListenConfig).Listen(t.Context(), "tcp", addr)
	require.NoError(t, err)
	require.NoError(t, next.Close())
}
