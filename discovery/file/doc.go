// Package file reads the peers from a YAML or JSON file, such as a mounted ConfigMap:
//
//	file:///etc/etcdinit/peers.yaml
//
// A program asks it like this (the example has the rest):
//
//	provider, err := discovery.Registry{"file": file.New}.Open("file://"+f.Name(), discovery.Env{})
//	peers, err := discovery.Await(context.Background(), provider, discovery.AwaitOptions{Size: 2})
//
// docs/dns.md has the format and the errors.
package file
