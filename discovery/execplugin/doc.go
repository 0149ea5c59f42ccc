// Package execplugin asks a plugin, an executable that prints the peers:
//
//	exec:members?file=/etc/etcdinit/members
//
// A program asks it like this (the example has the rest):
//
//	env := discovery.Env{Size: 2, PluginDirs: []string{dir}}
//	provider, err := discovery.Registry{"exec": execplugin.New}.Open("exec:members", env)
//	peers, err := discovery.Await(context.Background(), provider, discovery.AwaitOptions{Env: env})
//
// The contract is plugins/README.md.
package execplugin
