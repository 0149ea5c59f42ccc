package etcdclient

import (
	"context"
	"net"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestBothFormsOfABareNameAreLookedUpAhead(t *testing.T) {
	var dialed []string
	access := Access{Dial: func(ctx context.Context, _, addr string) (net.Conn, error) {
		dialed = append(dialed, addr)
		return nil, ctx.Err()
	}}
	member := Member{ClientURLs: []string{"http://a:2379"}, PeerURLs: []string{"http://a.example.org:2380"}}
	access.lookUpAhead(t.Context(), []Member{member})
	assert.Equal(t, []string{"a:2379", "a.example.org:2379"}, dialed)
}
