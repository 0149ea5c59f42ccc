package static_test

import (
	"context"
	"fmt"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/discovery/static"
)

func ExampleNew() {
	registry := discovery.Registry{"static": static.New}
	provider, err := registry.Open("static:?peer=a=http://192.0.2.10:2380&peer=b=http://192.0.2.11:2380", discovery.Env{})
	if err != nil {
		fmt.Println(err)
		return
	}
	peers, err := discovery.Await(context.Background(), provider, discovery.AwaitOptions{})
	for _, p := range peers {
		fmt.Println(p.Name, p.PeerURLs, p.Addrs)
	}
	fmt.Println(err)
	// Output:
	// a [http://192.0.2.10:2380] [192.0.2.10]
	// b [http://192.0.2.11:2380] [192.0.2.11]
	// <nil>
}
