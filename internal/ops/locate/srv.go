package locate

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/client/pkg/v3/srv"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

// ClientSRV names the SRV records from which etcdctl takes its endpoints.
type ClientSRV struct {
	Domain  string
	Suffix  string // etcdctl's discovery-srv-name
	OnlyTLS bool   // leaves out the records for plain HTTP
	// Servers replace those of the system's resolver, if there are any.
	Servers []netip.AddrPort
}

// Lookup returns the endpoints in the records of both schemes. As with etcdctl, the search list of
// resolv.conf applies, and one scheme with records is enough. The error is a *discovery.Error.
func (s ClientSRV) Lookup(ctx context.Context) ([]string, error) {
	schemes := []string{"https", "http"}
	if s.OnlyTLS {
		schemes = schemes[:1]
	}
	urls := make([][]string, len(schemes))
	details := make([]string, len(schemes))
	var lookups sync.WaitGroup
	for i, scheme := range schemes {
		lookups.Go(func() { urls[i], details[i] = s.lookUpScheme(ctx, scheme) })
	}
	lookups.Wait()
	if endpoints := union(urls...); len(endpoints) > 0 {
		return endpoints, nil
	}
	return nil, &discovery.Error{Kind: discovery.Retry, Msg: "cannot find SRV records for clients in " + s.Domain, Details: details}
}

// lookUpScheme returns the URLs of one scheme, and the line of evidence for the case that there are none.
func (s ClientSRV) lookUpScheme(ctx context.Context, scheme string) (urls []string, detail string) {
	name := "_" + srv.GetSRVService("etcd-client", s.Suffix, scheme) + "._tcp." + s.Domain
	_, records, err := s.resolver().LookupSRV(ctx, "", "", name)
	if err != nil {
		return nil, name + ": " + dnsFailure(err)
	}
	for _, r := range records {
		if host := strings.TrimSuffix(r.Target, "."); host != "" && r.Port != 0 {
			urls = append(urls, hosturl.URL{Scheme: scheme, Host: host, Port: r.Port}.String())
		}
	}
	return urls, name + ": no record has a target and a port"
}

// dnsFailure leaves out the server that the error names, which is that of resolv.conf even if another was asked.
func dnsFailure(err error) string {
	if failure, ok := errors.AsType[*net.DNSError](err); ok {
		return failure.Err
	}
	return err.Error()
}

// Hosts returns the addresses that Servers have for the endpoints' hosts. Without Servers it returns
// none, because the system's resolver is asked for each connection anyway.
func (s ClientSRV) Hosts(ctx context.Context, endpoints []string) []discovery.Peer {
	if len(s.Servers) == 0 {
		return nil
	}
	hosts := make([]discovery.Peer, len(endpoints))
	var lookups sync.WaitGroup
	for i, endpoint := range endpoints {
		lookups.Go(func() {
			hosts[i].Host = hosturl.Host(endpoint)
			addrs, _ := s.resolver().LookupNetIP(ctx, "ip", hosts[i].Host+".") // the connection reports a host without an address
			for _, addr := range addrs {
				hosts[i].Addrs = append(hosts[i].Addrs, addr.Unmap())
			}
		})
	}
	lookups.Wait()
	return hosts
}

// resolver returns a resolver that sends each attempt to the next of the servers.
func (s ClientSRV) resolver() *net.Resolver {
	if len(s.Servers) == 0 {
		return net.DefaultResolver
	}
	var attempts atomic.Int64
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		next := int(attempts.Add(1)-1) % len(s.Servers)
		return new(net.Dialer).DialContext(ctx, network, s.Servers[next].String())
	}}
}
