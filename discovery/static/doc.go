// Package static reads the peers from the source URL itself:
//
//	static:?peer=a=http://192.0.2.10:2380&peer=b=http://192.0.2.11:2380
//
// A program asks it like this (the example has the rest):
//
//	registry := discovery.Registry{"static": static.New}
//	provider, err := registry.Open("static:?peer=a=http://192.0.2.10:2380&peer=b=http://192.0.2.11:2380", discovery.Env{})
//	peers, err := discovery.Await(context.Background(), provider, discovery.AwaitOptions{})
//
// docs/dns.md has the options and the errors.
package static
