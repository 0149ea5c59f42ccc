package srv_test

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/discovery/srv"
	"github.com/etcdinit/etcdinit/internal/testkit/nameserver"
)

func ExampleNew() {
	server, err := nameserver.Start(`
_etcd-server._tcp.example.org. SRV 0 0 2380 etcd-1.example.org.
_etcd-server._tcp.example.org. SRV 0 0 2380 etcd-2.example.org.
etcd-1.example.org. A 192.0.2.11
etcd-2.example.org. A 192.0.2.12
`, nameserver.Faults{})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer server.Close()
	env := discovery.Env{Size: 2, DNSServers: []netip.AddrPort{server.Addr()}}
	provider, err := discovery.Registry{"srv": srv.New}.Open("srv://example.org", env)
	if err != nil {
		fmt.Println(err)
		return
	}
	peers, err := discovery.Await(context.Background(), provider, discovery.AwaitOptions{Env: env})
	for _, p := range peers {
		fmt.Println(p.Name, p.PeerURLs, p.Addrs)
	}
	fmt.Println(err)
	// Output:
	// etcd-1 [http://etcd-1.example.org:2380] [192.0.2.11]
	// etcd-2 [http://etcd-2.example.org:2380] [192.0.2.12]
	// <nil>
}
