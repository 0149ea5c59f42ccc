package discovery_test

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/etcdinit/etcdinit/discovery"
)

// inventory is our own source: names and addresses that the program already has.
type inventory map[string]netip.Addr

// Discover returns all members, or an error, never a part of them.
func (i inventory) Discover(context.Context) ([]discovery.Peer, error) {
	var peers []discovery.Peer
	for name, addr := range i {
		peers = append(peers, discovery.Peer{Name: name, Host: addr.String(), Port: 2380})
	}
	return peers, nil
}

// A program can have its own source. To boot a cluster from it, pass it to Init of the package
// github.com/etcdinit/etcdinit, which takes these steps and then agrees with the other members.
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
