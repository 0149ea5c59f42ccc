package http_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"

	"github.com/etcdinit/etcdinit/discovery"
	source "github.com/etcdinit/etcdinit/discovery/http"
)

func ExampleNew() {
	inventory := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w,
			`{"peers": [{"name": "a", "host": "192.0.2.10", "port": 2380}, {"name": "b", "host": "192.0.2.11", "port": 2380}]}`)
	}))
	defer inventory.Close()
	env := discovery.Env{Size: 2}
	provider, err := discovery.Registry{"http": source.New, "https": source.New}.Open(inventory.URL+"/etcd/peers.json", env)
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
	// a [http://192.0.2.10:2380] [192.0.2.10]
	// b [http://192.0.2.11:2380] [192.0.2.11]
	// <nil>
}
