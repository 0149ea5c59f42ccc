// Package discovery finds the peers of an etcd cluster, and which of them this host is.
//
// To boot a cluster from a source of your own, implement Provider and pass it to
// [github.com/etcdinit/etcdinit.Init]. That call also makes the members agree, without which a member
// that has lost its disk can lose the cluster's writes.
//
// A source is a URL: srv://example.org, file:///etc/etcdinit/peers.yaml. A
// Registry turns it into a Provider, Await asks the provider until the answer
// is complete, and MatchSelf finds this host in the answer.
//
//	registry := discovery.Registry{"srv": srv.New, "static": static.New}
//	provider, err := registry.Open("static:?peer=b=https://192.0.2.11:2380&peer=a=https://192.0.2.10:2380", env)
//	peers, err := discovery.Await(ctx, provider, discovery.AwaitOptions{Size: 2, Env: env})
//	self, err := discovery.MatchSelf(peers, discovery.Local{Addrs: []netip.Addr{netip.MustParseAddr("192.0.2.11")}})
//
// # The contract of a provider
//
// Discover has three possible answers.
//
//  1. The whole peer set, every host with its addresses.
//  2. Not yet: an *Error of kind Retry. The name does not exist, a record or
//     an address is missing, a server does not answer, a file is half written.
//     All these can be temporary, because names are often published while the nodes boot.
//     Error.After says how long the answer cannot change; Await waits that long.
//  3. Never: an *Error of another kind. The source is wrong (Config), the
//     answer is complete and cannot be used (Unusable), a plugin broke its
//     contract (Plugin). Await returns it at once.
//
// A missing answer is never reported as an empty set, and entries that do not resolve are never left
// out: a node that continues with two of three peers would start a second cluster.
//
// A provider asks once for each call of Discover, leaves no goroutine behind and
// obeys the context. Await sorts, names and checks the peers of all providers.
// A provider whose list is always complete implements Sized.
package discovery
