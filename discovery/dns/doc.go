// Package dns finds peers by the addresses of one name, such as a headless service or a
// round-robin name. Each address is one member:
//
//	dns://etcd.example.org:2380
//
// A program asks it like this (the example has the rest):
//
//	env := discovery.Env{Size: 2, DNSServers: []netip.AddrPort{server.Addr()}}
//	provider, err := discovery.Registry{"dns": dns.New}.Open("dns://etcd.example.org:2380", env)
//	peers, err := discovery.Await(context.Background(), provider, discovery.AwaitOptions{Env: env})
//
// docs/dns.md has the options and the errors.
package dns
