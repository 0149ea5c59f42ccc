package locate

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"syscall"
	"testing"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
)

// TestOthers asks on member b, which the cluster still lists. Its own client URL is never a result.
func TestOthers(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Etcd-Cluster-Id", "c1")
		fmt.Fprint(w, `[{"id":1,"clientURLs":["http://a.clients:2379"]},{"id":2,"clientURLs":["http://b.clients:2379"]}]`)
	}))
	defer server.Close()
	etcd := &etcdconf.Config{AdvertiseClients: []string{"http://b.clients:2379"}}
	peer := func(host string) discovery.Peer {
		return discovery.Peer{Host: host, PeerURLs: []string{"http://" + host + ":2380"}, ClientURLs: []string{"http://" + host + ":2379"}}
	}
	found := peerset.Set{Peers: []discovery.Peer{peer("a"), peer("b"), peer("c")}, Self: 1}
	discovered := []string{"http://a:2379", "http://c:2379"}
	for _, tt := range []struct {
		name string
		open string // the only address that accepts connections
		want []string
	}{
		{"a discovered client URL works", "c:2379", discovered},
		{"clients have their own network", "a:2380", []string{"http://a.clients:2379"}},
		{"nothing answers", "", discovered},
	} {
		access := etcdclient.Access{Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
			if addr != tt.open {
				return nil, syscall.ECONNREFUSED
			}
			return new(net.Dialer).DialContext(ctx, network, server.Listener.Addr().String())
		}}
		if got := Others(t.Context(), etcd, found, access); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
