// Package srv finds peers by DNS SRV records, like etcd's --discovery-srv, but returns all of
// them or none:
//
//	srv://example.org
//
// A program asks it like this (the example has the rest):
//
//	env := discovery.Env{Size: 2, DNSServers: []netip.AddrPort{server.Addr()}}
//	provider, err := discovery.Registry{"srv": srv.New}.Open("srv://example.org", env)
//	peers, err := discovery.Await(context.Background(), provider, discovery.AwaitOptions{Env: env})
//
// README.md has the options, and docs/dns.md the errors.
package srv
