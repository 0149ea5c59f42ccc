package srv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/discovery/internal/resolve"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/logonce"
	"github.com/etcdinit/etcdinit/internal/base/panics"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
)

// provider asks for the records of one service in one domain.
type provider struct {
	domain  string
	service string // the peers' complete label, without underscore
	other   string // the label of the other scheme; "" if the label was set
	client  string // the clients' complete label; "" if not needed
	options resolve.Options
	env     discovery.Env
	dns     *resolve.Client

	absolute     bool   // the domain was written with a final dot
	searchDomain string // the search domain that completes domain; "" for the name as written
}

// maxName is the length of the longest name in DNS.
const maxName = 253

// clientTime limits the query for client records, which are optional. If the peers' addresses take
// longer than that, the server is slow, so the query gets this time again once they have arrived.
const clientTime = time.Second

// New is the [discovery.Factory] for sources of the form
//
//	srv://DOMAIN[?service=LABEL][&name=SUFFIX][&server=IP[:PORT]][&client=off|LABEL][&hash-names=allow][&family=4|6]
//
// The provider queries _etcd-server-ssl._tcp.DOMAIN if peers use TLS, and _etcd-server._tcp.DOMAIN
// otherwise. The name option, or etcd's discovery-srv-name, is appended to the service label. The
// service option replaces the entire label. The server option may be repeated, and overrides
// --dns-server and the servers in resolv.conf. A DOMAIN without a trailing dot may be expanded with the
// DNS search list.
func New(source *url.URL, env discovery.Env) (discovery.Provider, error) {
	if source.Opaque != "" || strings.Trim(source.Path, "/") != "" || source.Port() != "" {
		return nil, errors.New("want srv://DOMAIN, such as srv://example.org, followed only by options")
	}
	p := &provider{domain: hosturl.Canonical(source.Host), absolute: strings.HasSuffix(source.Host, "."), env: env}
	if err := hosturl.CheckHost(p.domain); err != nil {
		return nil, fmt.Errorf("%w; want a domain, such as srv://example.org", err)
	}
	if hosturl.IsIP(p.domain) {
		return nil, fmt.Errorf("%s is an address, want a domain, such as srv://example.org", p.domain)
	}
	if label, domain, found := strings.Cut(p.domain, "._tcp."); found && strings.HasPrefix(label, "_") {
		return nil, fmt.Errorf("%s is the name of the records, but only the domain belongs here: %s", p.domain, domain)
	}
	var service, name, client string
	into := func(to *string) func(string) error {
		return func(value string) (err error) {
			*to, err = label(value)
			return err
		}
	}
	o, err := resolve.ReadOptions(source.RawQuery,
		map[string]func(string) error{"service": into(&service), "name": into(&name), "client": into(&client)})
	switch {
	case err != nil:
		return nil, err
	case service != "" && name != "":
		return nil, errors.New("service replaces the complete label, so name cannot be added: use only one of the two")
	}
	if err := p.labels(service, name, client); err != nil {
		return nil, err
	}
	for _, name := range []string{p.service, p.other, p.client} {
		if len(p.recordName(name)) > maxName {
			return nil, fmt.Errorf("the name %s is longer than 253 characters", p.recordName(name))
		}
	}
	o.Source = *source
	p.env.Log = logonce.Wrap(env.Log)
	p.options = o
	p.dns = resolve.New(env, o)
	return p, nil
}

// label is one label of a service name, without the underscore.
func label(s string) (string, error) {
	l := hosturl.Canonical(strings.TrimPrefix(s, "_"))
	if strings.Contains(l, ".") || hosturl.CheckHost(l) != nil || len(l) > 62 {
		return "", fmt.Errorf("%q is not one label such as etcd-server or peer-ssl", s)
	}
	return l, nil
}

// labels chooses the labels from the source and etcd's configuration.
func (p *provider) labels(service, name, client string) error {
	suffix := cmp.Or(name, p.env.ServiceSuffix)
	if suffix != "" {
		suffix = "-" + suffix
	}
	ssl := func(label string, tls bool) string {
		if tls {
			label += "-ssl"
		}
		return label + suffix
	}
	tls := p.env.PeerScheme == "https"
	p.service = ssl("etcd-server", tls)
	p.other = ssl("etcd-server", !tls)
	if service != "" && service == p.other {
		return fmt.Errorf("service=%s is not the label for %s, which the peers use according to etcd's configuration: "+
			"change their TLS configuration, or remove the option", service, p.env.PeerScheme)
	}
	if service != "" {
		p.service = service
		p.other = ""
	}
	switch {
	case client == "off", client == "" && len(p.env.ClientURLs) > 0: // This node knows its client URLs, and needs no others.
	case client == "":
		p.client = ssl("etcd-client", p.env.ClientScheme == "https")
	default:
		p.client = client
	}
	return nil
}

// recordName is the name with the records of a label.
func (p *provider) recordName(label string) string {
	return "_" + label + "._tcp." + p.domain
}

// Discover asks once. There are three possible answers.
//  1. All records, every target with its addresses.
//  2. A Retry: the name does not exist, has no or too few records, a target
//     has no address, or no server answered.
//  3. An Unusable or Config error: records that waiting will not fix.
func (p *provider) Discover(ctx context.Context) ([]discovery.Peer, error) {
	pass, err := p.dns.Pass()
	if err != nil {
		return nil, resolve.AsError(err, "looking for: "+p.recordName(p.service))
	}
	s := p.newSearch()
	c := s.choose(ctx, pass) // c is a copy of p for the full name that has the records, with its reply.
	if c == nil {
		return nil, withDockerHint(pass, s.notFound(ctx, pass))
	}
	if c.searchDomain != "" {
		logonce.Info(p.env.Log, "found the SRV records below the search domain "+c.searchDomain+": "+c.answer.Name)
	}
	peers, err := c.read(ctx, pass, c.reply)
	marked := peers // After an error, the peers that were seen so far get the search domain.
	if e, ok := errors.AsType[*discovery.Error](err); ok {
		marked = e.Seen
	}
	for i := range marked {
		marked[i].SearchDomain = c.searchDomain
	}
	return peers, err
}

// read turns records into peers. It asks for their addresses only if the records are complete.
func (p *provider) read(ctx context.Context, pass *resolve.Pass, r reply) ([]discovery.Peer, error) {
	peers, err := p.peers(r.answer)
	if err != nil {
		return nil, err
	}
	addresses := func() error {
		if r.targets != nil { // The choice of the name has already looked up the addresses.
			return p.addresses(r.answer, *r.targets, peers)
		}
		return p.addresses(r.answer, resolveTargets(ctx, pass, r.answer), peers)
	}
	if p.client == "" {
		err = addresses()
	} else {
		err = p.addressesAndClients(ctx, pass, addresses, peers)
	}
	if err != nil {
		return nil, err
	}
	return peers, nil
}

// addresses adds the peers' addresses.
func (p *provider) addresses(a resolve.Answer, t targets, peers []discovery.Peer) error {
	if t.err != nil {
		return t.err
	}
	for i := range peers {
		h := t.hosts[peers[i].Host]
		peers[i].Addrs, peers[i].Alias = h.Addrs, h.Alias
		peers[i].TTL = max(peers[i].TTL, h.TTL)
	}
	return p.options.CheckStable(peers, resolve.Query(a.Name, a.Type, a.Server))
}

// addressesAndClients asks for the client records while it looks up the addresses. Client records
// are optional, so a failure to get them is only a warning.
func (p *provider) addressesAndClients(ctx context.Context, pass *resolve.Pass, addresses func() error, peers []discovery.Peer) error {
	resolved := make(chan panics.Result[error], 1)
	soon, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		began := time.Now()
		resolved <- panics.Try(addresses)
		wait := clientTime - time.Since(began)
		deadline, limited := ctx.Deadline()
		// The query gets its time again only if the deadline allows it. That of a restart is too short.
		if wait < 0 && (!limited || time.Until(deadline) > clientTime) {
			wait = clientTime
		}
		_ = sleep.For(soon, wait) // an error means that the answer has arrived
		cancel()
	}()
	clients, clientErr := pass.Ask(soon, p.recordName(p.client), dns.TypeSRV)
	if err := (<-resolved).Get(); err != nil {
		return err
	}
	if clientErr != nil {
		p.dns.LogOnce(zap.WarnLevel, "client records",
			fmt.Sprintf("no client records: %v; client URLs are taken from listen-client-urls; "+
				"client=off, or advertise-client-urls in etcd's configuration, avoids this question", clientErr))
		return nil
	}
	p.clients(clients, peers)
	return nil
}

// clients adds the published client URLs of the peers. For the other peers,
// discovery.Await derives them from listen-client-urls.
func (p *provider) clients(a resolve.Answer, peers []discovery.Peer) {
	p.env.Log.Debug("asked for client URLs", zap.String("name", a.Name), zap.String("answer", a.Summary()))
	for _, rr := range a.Records {
		r, ok := rr.(*dns.SRV)
		if !ok || r.Port == 0 {
			continue
		}
		for i := range peers {
			if peers[i].Host != hosturl.Canonical(r.Target) {
				continue
			}
			where := fmt.Sprintf("the client record %s leads to %s", a.Name, hosturl.Join(peers[i].Host, r.Port))
			if r.Port == peers[i].Port || slices.Contains(p.env.PeerPorts, r.Port) {
				p.dns.LogOnce(zap.WarnLevel, "peer port "+strconv.Itoa(int(r.Port)), where+", which is the peer port: ignoring such records")
				continue
			}
			if !p.listens(r.Port) {
				p.dns.LogOnce(zap.WarnLevel, "client port "+strconv.Itoa(int(r.Port)),
					where+", but listen-client-urls has only port "+p.clientPorts()+": this is correct only if that port is mapped to it")
			}
			u := hosturl.URL{Scheme: p.env.ClientScheme, Host: peers[i].Host, Port: r.Port}
			peers[i].ClientURLs = append(peers[i].ClientURLs, u.String())
		}
	}
}

// listens reports whether etcd listens on a port for clients, as far as is known.
func (p *provider) listens(port uint16) bool {
	return len(p.env.ClientListeners) == 0 ||
		slices.ContainsFunc(p.env.ClientListeners, func(l discovery.Listener) bool { return l.Port == port })
}

func (p *provider) clientPorts() string {
	var ports []string
	for _, l := range p.env.ClientListeners {
		ports = append(ports, strconv.Itoa(int(l.Port)))
	}
	slices.Sort(ports)
	return strings.Join(slices.Compact(ports), ", ")
}
