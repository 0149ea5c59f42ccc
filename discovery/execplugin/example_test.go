//go:build unix

package execplugin_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/discovery/execplugin"
)

func ExampleNew() {
	dir, err := os.MkdirTemp("", "plugins")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = os.RemoveAll(dir) }()
	// A plugin handles two requests: info describes the plugin, and discover lists the peers.
	plugin := `#!/bin/sh
case $(cat) in
*'"verb":"info"'*) echo '{"version":1,"info":{"name":"members","version":"1.0","contractVersions":[1]}}' ;;
*'"version":1,"verb":"discover"'*) echo '{"version":1,"peers":[{"name":"a","host":"192.0.2.10"},{"name":"b","host":"192.0.2.11"}]}' ;;
*) echo '{"version":1,"error":{"code":"internal","message":"this is no request of version 1"}}'; exit 1 ;;
esac
`
	if err = os.WriteFile(filepath.Join(dir, "members"), []byte(plugin), 0o755); err != nil {
		fmt.Println(err)
		return
	}
	env := discovery.Env{Size: 2, PluginDirs: []string{dir}}
	provider, err := discovery.Registry{"exec": execplugin.New}.Open("exec:members", env)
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
