package dns

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	miekg "github.com/miekg/dns"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/discovery/internal/count"
	"github.com/etcdinit/etcdinit/discovery/internal/resolve"
	"github.com/etcdinit/etcdinit/internal/base/dnscache"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/panics"
	"github.com/etcdinit/etcdinit/internal/base/phrase"
)

const defaultPort = 2380

// The values of the option names.
const (
	auto      = "auto"
	byReverse = "reverse"
	byAddress = "address"
)

const byAddressHint = "names=address makes all names from the addresses"

// provider asks for the addresses of one host name.
type provider struct {
	host    string
	port    uint16
	names   string // one of the values above
	options resolve.Options
	env     discovery.Env
	dns     *resolve.Client

	warnOfAddresses sync.Once
}

// New is the [discovery.Factory] for sources of the form
//
//	dns://HOST[:PORT][?names=auto|reverse|address][&hash-names=allow][&family=4|6][&server=IP[:PORT]]
//
// The port defaults to the port of etcd's peer URLs if they all use the same one, and to 2380
// otherwise. The server option may be repeated, and overrides --dns-server and resolv.conf.
func New(source *url.URL, env discovery.Env) (discovery.Provider, error) {
	if source.Opaque != "" || strings.Trim(source.Path, "/") != "" {
		return nil, errors.New("want dns://HOST[:PORT], such as dns://etcd.example.org:2380, followed only by options")
	}
	p := &provider{host: hosturl.Canonical(source.Hostname()), port: defaultPort, names: auto, env: env}
	if err := hosturl.CheckHost(p.host); err != nil {
		return nil, fmt.Errorf("%w; want a host name, such as dns://etcd.example.org:2380", err)
	}
	if hosturl.IsIP(p.host) {
		return nil, fmt.Errorf("%s is an address, want a host name with the addresses of all members; static: takes a fixed list", p.host)
	}
	if len(env.PeerPorts) == 1 {
		p.port = env.PeerPorts[0]
	}
	var err error
	if s := source.Port(); s != "" {
		p.port, err = hosturl.Port(s)
		if err != nil {
			return nil, err
		}
	}
	o, err := resolve.ReadOptions(source.RawQuery, map[string]func(string) error{"names": func(value string) error {
		p.names = value
		if value != auto && value != byReverse && value != byAddress {
			return fmt.Errorf("%q, want auto, reverse or address", value)
		}
		return nil
	}})
	if err != nil {
		return nil, err
	}
	o.Source = *source
	p.options = o
	p.dns = resolve.New(env, o)
	return p, nil
}

// Discover asks once. There are three possible answers.
//  1. A peer for every address of the name, each with a host name that leads
//     back to the address, or all named by their addresses.
//  2. A Retry: the name does not exist or has too few addresses, some of them
//     have a host name and some have none yet, or no server answered.
//  3. An Unusable error: an answer that waiting will not fix.
func (p *provider) Discover(ctx context.Context) ([]discovery.Peer, error) {
	pass, err := p.dns.Pass()
	if err != nil {
		return nil, resolve.AsError(err, "looking for: "+p.host)
	}
	ctx, trace := dnscache.WithTrace(ctx)
	hosts, err := pass.Hosts(ctx, []string{p.host})
	if err != nil {
		if e, ok := errors.AsType[*discovery.Error](err); ok && p.env.Pod {
			e.Hints = append(e.Hints,
				"on Kubernetes, a headless service needs publishNotReadyAddresses: true, otherwise its records appear only when the pods are ready")
		}
		return nil, err
	}
	peers, err := p.peers(ctx, pass, hosts[p.host])
	if n := p.env.Size; err == nil && n > 0 && len(peers) > n {
		err = discovery.Check(peers, n) // It returns the error for too many peers.
	}
	if err == nil {
		return peers, nil
	}
	e := resolve.AsError(err)
	// These errors reject the records that were received, or find too few (Seen). A cache may have kept
	// old ones. The other errors are about a single query, and get their hints where they are made.
	if e.Kind == discovery.Unusable || len(e.Seen) > 0 {
		e.Hints = dnscache.Hints(trace.Cache(), e.Hints)
	}
	return nil, e
}

// peers makes the peers from the addresses of the source's name.
func (p *provider) peers(ctx context.Context, pass *resolve.Pass, name resolve.Host) ([]discovery.Peer, error) {
	addrs := name.Addrs
	if n := p.env.Size; len(addrs) < n {
		e := &discovery.Error{
			Kind:    discovery.Retry,
			Msg:     p.host + ": " + count.Message(len(addrs), n, "address", "addresses"),
			Details: []string{"addresses: " + join(addrs)},
			Hints:   append(resolve.ConsulHints(p.host), count.DNSHints(len(addrs), n, p.env.Pod)...),
			Seen:    p.byAddress(addrs, 0), // They are only shown as progress, so they need no TTL.
		}
		if len(addrs) == 1 && p.env.Kubernetes(p.host) {
			e.Hints = slices.Insert(e.Hints, 0,
				"if that is the virtual address of the Service, the Service is not headless: it needs clusterIP: None")
		}
		return nil, e
	}
	if p.names == byAddress {
		return p.oneFamily(addrs, name.TTL, "names=address cannot tell which two belong to one member",
			"add family=4 or family=6, or remove names=address")
	}
	found, err := p.reverse(ctx, pass, addrs)
	if err != nil {
		return nil, err
	}
	if found == nil { // none of the addresses has a name
		return p.unnamed(addrs, name.TTL)
	}
	return p.byName(ctx, pass, addrs, found, name.TTL)
}

func join(addrs []netip.Addr) string { return phrase.List(addrs, ", ", netip.Addr.String) }

// maxAddrs limits the reverse lookups of one try: no etcd cluster has that many members.
const maxAddrs = 64

// reverse asks for the names of all addresses, in parallel. There are three possible answers.
//  1. The names of each address: at least one for every address.
//  2. nil: no address has a name.
//  3. An error: only some addresses have a name, or a server did not answer.
func (p *provider) reverse(ctx context.Context, pass *resolve.Pass, addrs []netip.Addr) (map[netip.Addr]resolve.Answer, error) {
	if len(addrs) > maxAddrs {
		return nil, unusable("%s has %d addresses, more than an etcd cluster has members", p.host, len(addrs))
	}
	answers := make([]resolve.Answer, len(addrs))
	errs := make([]error, len(addrs))
	var wg panics.Group
	for i, a := range addrs {
		wg.Go(func() {
			var name string
			name, errs[i] = miekg.ReverseAddr(a.String())
			if errs[i] == nil {
				answers[i], errs[i] = pass.Ask(ctx, name, miekg.TypePTR)
			}
		})
	}
	wg.Wait()
	found := map[netip.Addr]resolve.Answer{}
	var named, unnamed []string
	var negative resolve.Answer
	for i, a := range addrs {
		if errs[i] != nil {
			return nil, resolve.AsError(errs[i], "looking for: the name of "+a.String())
		}
		if answers[i].Outcome != resolve.Found {
			unnamed = append(unnamed, a.String())
			negative = answers[i]
			continue
		}
		found[a] = answers[i]
		named = append(named, fmt.Sprintf("%s=%s", a, strings.Join(targets(answers[i]), ",")))
	}
	switch {
	case len(unnamed) == 0:
		return found, nil
	case len(named) == 0 && p.names == auto:
		return nil, nil // the second possible answer
	}
	details := []string{"no name: " + strings.Join(unnamed, ", "), "answer: " + negative.Summary()}
	if len(named) > 0 {
		details = append(details, "named: "+strings.Join(named, " "))
	}
	return nil, &discovery.Error{
		Kind: discovery.Retry, Msg: fmt.Sprintf("no reverse name for %d of %d addresses", len(unnamed), len(addrs)), Details: details,
		Hints: dnscache.Hints(negative.Cache, []string{"if some members never get a PTR record, " + byAddressHint}),
	}
}

// targets are the names of a PTR answer, sorted.
func targets(a resolve.Answer) []string {
	var names []string
	for _, rr := range a.Records {
		if ptr, ok := rr.(*miekg.PTR); ok {
			names = append(names, hosturl.Canonical(ptr.Ptr))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// byName makes a peer from each host name that leads back to its address. All addresses of one
// host name, for example of both families, are one peer.
func (p *provider) byName(
	ctx context.Context, pass *resolve.Pass, addrs []netip.Addr, found map[netip.Addr]resolve.Answer, ttl time.Duration,
) ([]discovery.Peer, error) {
	var ask []string
	for _, a := range addrs {
		for _, name := range targets(found[a]) {
			if err := hosturl.CheckHost(name); err != nil || hosturl.IsIP(name) {
				return nil, unusable("the PTR record of %s has %q, which is not a host name", a, name)
			}
			ask = append(ask, name)
		}
	}
	hosts, err := pass.Hosts(ctx, ask)
	if err != nil {
		e := resolve.AsError(err, "looking up: the reverse names of "+p.host+"'s addresses")
		e.Hints = append(e.Hints, byAddressHint)
		return nil, e
	}
	byHost := map[string]discovery.Peer{}
	for _, a := range addrs {
		name, err := p.choose(a, found[a], hosts)
		if err != nil {
			return nil, err
		}
		h := hosts[name]
		peer, ok := byHost[name]
		if !ok {
			peer = p.peer(name, max(ttl, h.TTL))
			peer.Alias = h.Alias
		}
		peer.TTL = max(peer.TTL, found[a].TTL)
		peer.Addrs = append(peer.Addrs, a)
		byHost[name] = peer
	}
	peers := slices.SortedFunc(maps.Values(byHost), func(a, b discovery.Peer) int { return strings.Compare(a.Host, b.Host) })
	// A lone peer may be a virtual address in front of the members, like that of a Service. One that has
	// its own name and several addresses is taken for a real host, for example with both families.
	unexpectedlyAlone := len(peers) == 1 && p.env.Size != 1
	if unexpectedlyAlone && (peers[0].Host == p.host || len(addrs) == 1) {
		advice := "each member's address must be among its addresses"
		if p.env.Kubernetes(p.host) {
			advice = "the service is not headless, it needs clusterIP: None"
		}
		return nil, &discovery.Error{
			Kind: discovery.Unusable, Msg: fmt.Sprintf("%s has only the address %s", p.host, join(addrs)),
			Details: []string{"reverse name: " + peers[0].Host}, Hints: []string{advice},
		}
	}
	if err := p.options.CheckStable(peers, "names from: the PTR records of "+p.host+"'s addresses"); err != nil {
		return peers, err
	}
	return peers, nil
}

// choose takes the name that leads back to the address; if there are several, the one below
// the source's own name.
func (p *provider) choose(a netip.Addr, ptr resolve.Answer, hosts map[string]resolve.Host) (string, error) {
	names := targets(ptr)
	back := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !slices.Contains(hosts[name].Addrs, a) })
	if len(back) > 1 {
		below := slices.DeleteFunc(slices.Clone(back), func(name string) bool { return !strings.HasSuffix(name, "."+p.host) })
		if len(below) > 0 {
			back = below
		}
	}
	switch len(back) {
	case 1:
		return back[0], nil
	case 0:
		list := phrase.List(names, " ", func(name string) string { return name + "=" + join(hosts[name].Addrs) })
		return "", &discovery.Error{
			Kind:    discovery.Retry,
			Msg:     fmt.Sprintf("the reverse name of %s does not lead back to it", a),
			Details: []string{"names: " + list},
			Hints:   dnscache.Hints(ptr.Cache, []string{byAddressHint}),
		}
	}
	return "", &discovery.Error{
		Kind: discovery.Unusable, Msg: fmt.Sprintf("%s has several names that lead back to it", a),
		Details: []string{"names: " + strings.Join(back, ", "), "none of them alone is below " + p.host},
		Hints:   []string{"leave one PTR record"},
	}
}

// unnamed returns the peers if no address has a reverse name, and warns once.
func (p *provider) unnamed(addrs []netip.Addr, ttl time.Duration) ([]discovery.Peer, error) {
	peers, err := p.oneFamily(addrs, ttl, "none has a name, so it is unknown which two belong to one member",
		"add family=4 or family=6, or publish PTR records")
	if err != nil {
		return nil, err
	}
	p.warnOfAddresses.Do(func() {
		p.env.Log.Warn("the members are named by their addresses, because DNS has no names for them: "+
			"a member whose address changes then counts as another member; publish PTR records, or add names=address",
			zap.String("host", p.host), zap.String("addresses", join(addrs)))
	})
	return peers, nil
}

// oneFamily makes a peer from each address. It refuses a mix of IPv4 and IPv6, where two
// addresses may belong to one member.
func (p *provider) oneFamily(addrs []netip.Addr, ttl time.Duration, reason, hint string) ([]discovery.Peer, error) {
	if slices.ContainsFunc(addrs, netip.Addr.Is4) && slices.ContainsFunc(addrs, netip.Addr.Is6) {
		return nil, &discovery.Error{
			Kind: discovery.Unusable, Msg: p.host + " has addresses of both families",
			Details: []string{"addresses: " + join(addrs), reason}, Hints: []string{hint},
		}
	}
	return p.byAddress(addrs, ttl), nil
}

// byAddress makes a peer from each address.
func (p *provider) byAddress(addrs []netip.Addr, ttl time.Duration) []discovery.Peer {
	peers := make([]discovery.Peer, 0, len(addrs))
	for _, a := range addrs {
		peer := p.peer(a.String(), ttl)
		peer.Addrs = []netip.Addr{a}
		peers = append(peers, peer)
	}
	return peers
}

func (p *provider) peer(host string, ttl time.Duration) discovery.Peer {
	u := hosturl.URL{Scheme: p.env.PeerScheme, Host: host, Port: p.port}
	return discovery.Peer{Host: host, Port: p.port, PeerURLs: []string{u.String()}, TTL: ttl}
}

func unusable(format string, args ...any) error {
	return &discovery.Error{Kind: discovery.Unusable, Msg: fmt.Sprintf(format, args...)}
}
