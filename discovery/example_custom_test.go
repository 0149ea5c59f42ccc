package discovery_test

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/etcdinit/etcdinit/discovery"
)

// inventory is a custom source that lists names and addresses that the program already knows.
type inventory map[string]netip.Addr

// Discover returns either all members or an error, never a partial list.
func (i inventory) Discover(context.Context) ([]discovery.Peer, error) {
	var peers []discovery.Peer
	for name, addr := range i {
		peers = append(peers, discovery.Peer{Name: name, Host: addr.String(), Port: 2380})
	}
	return peers, nil
}

// This example implements a custom source. To bootstrap a cluster from it, pass it to Init in package
// github.com/etcdinit/etcdinit, which performs these steps and then reaches agreement with the other
// members.
func ExampleProvider() {
	source := inventory{"a": netip.MustParseAddr("192.0.2.10"), "b": netip.MustParseAddr("192.0.2.11")}
	peers, err := discovery.Await(context.Background(), source, discovery.AwaitOptions{Size: 2})
	if err != nil {
		fmt.Println(err)
		return
	}
	self, err := discovery.MatchSelf(peers, discovery.Local{Addrs: []netip.Addr{source["b"]}})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(peers[self].Name, peers[self].PeerURLs)
	// Output: b [http://192.0.2.11:2380]
}
