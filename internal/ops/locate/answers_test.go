package locate

import (
	"context"
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
)

// If only the plain URL's result counted, the command would log in there.
func TestIdentifyWaitsForSlowerTLSPort(t *testing.T) {
	const plain, secure = "http://a:2378", "https://a:2379"
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) {
		if addr == "a:2379" {
			_ = sleep.For(ctx, 3*stragglerTime)
		}
		return nil, syscall.ECONNREFUSED
	}
	anyResult := func(got answers) bool { return len(got) > 0 }

	got := identify(t.Context(), etcdclient.Access{Insecure: true, Dial: dial}, []string{plain, secure}, anyResult)

	require.ErrorIs(t, got.atEndpoints([]string{secure})[0].err, syscall.ECONNREFUSED)
	require.Equal(t, []string{secure, plain}, got.endpoints())
}
