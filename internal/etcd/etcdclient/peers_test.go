package etcdclient

import (
	"maps"
	"testing"

	"go.etcd.io/etcd/client/pkg/v3/types"
)

// TestActivePeers: etcd's metrics, with a member that is no longer connected; anything else is
// an error.
func TestActivePeers(t *testing.T) {
	const head = "etcd_server_has_leader 1\n"
	peersIn := func(page string) (map[types.ID]Contact, error) {
		url := serveMember(t, indexServer{}, page)
		return clientOf(t, url).Peers(t.Context(), url)
	}
	got, err := peersIn(`# TYPE etcd_network_active_peers gauge
etcd_network_active_peers{Local="8e9e05c52164694d",Remote="91bc3c398fb3c146"} 1
etcd_network_active_peers{Local="8e9e05c52164694d",Remote="fd422379fda50e48"} 0
etcd_network_client_grpc_received_bytes_total 115
etcd_network_peer_received_bytes_total{From="0"} 30
etcd_network_peer_received_bytes_total{From="91bc3c398fb3c146"} 1.0386e+07
etcd_network_peer_received_bytes_total{From="fd422379fda50e48"} 540
etcd_server_id{server_id="8e9e05c52164694d"} 1
` + head)
	want := map[types.ID]Contact{
		0x8e9e05c52164694d: {IsReporter: true}, 0x91bc3c398fb3c146: {Connected: true, Received: 10386000}, 0xfd422379fda50e48: {Received: 540},
	}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("%v, %v; want %v", got, err, want)
	}
	for _, text := range []string{
		"", "go_goroutines 8\n", head + "etcd_network_active_peers{Remote=\"zz\"} 1\n",
		head + "etcd_network_peer_received_bytes_total{From=\"1\"} many\n",
	} {
		if got, err := peersIn(text); err == nil {
			t.Errorf("%q gives %v", text, got)
		}
	}
}
