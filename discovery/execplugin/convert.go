package execplugin

import (
	"context"
	"net/netip"
	"os"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/plugins"
)

const (
	defaultPort = 2380
	maxTTL      = 24 * time.Hour
)

// node is what a plugin may know about this host; unknown values are left out.
func (p *provider) node() plugins.Node {
	var n plugins.Node
	if host, err := os.Hostname(); err == nil {
		n.Hostname = host
	}
	addrs := p.env.LocalAddrs
	if len(addrs) == 0 {
		var err error
		if addrs, err = discovery.LocalAddrs(""); err != nil {
			p.env.Log.Debug("the addresses of this host are not known to the plugin", zap.Error(err))
		}
	}
	for _, a := range addrs {
		if a = a.Unmap(); a.IsGlobalUnicast() {
			n.Addresses = append(n.Addresses, a.String())
		}
	}
	return n
}

// peers converts a valid answer of a plugin to discovery's peers. Hosts without addresses are
// looked up in DNS, all of them or none.
func (p *provider) peers(ctx context.Context, answer plugins.Response) ([]discovery.Peer, error) {
	peers := make([]discovery.Peer, 0, len(answer.Peers))
	var ask []string
	for _, w := range answer.Peers {
		peer := discovery.Peer{
			Name: w.Name, Host: w.Host, Port: p.port(w),
			PeerURLs: w.PeerURLs, ClientURLs: w.ClientURLs, TTL: seconds(answer.TTL, maxTTL),
		}
		for _, a := range w.Addrs {
			ip, _ := netip.ParseAddr(a) // plugins.ReadResponse has checked it
			peer.Addrs = append(peer.Addrs, ip)
		}
		if len(w.Addrs) == 0 {
			if ip, err := netip.ParseAddr(hosturl.Canonical(w.Host)); err == nil {
				peer.Addrs = []netip.Addr{ip} // this needs no nameserver
			} else {
				ask = append(ask, w.Host)
			}
		}
		peers = append(peers, peer)
	}
	if len(ask) == 0 {
		return peers, nil
	}
	pass, err := p.dns.Pass()
	if err != nil {
		return nil, err
	}
	hosts, err := pass.Hosts(ctx, ask)
	if err != nil {
		return nil, discovery.Named("plugin "+p.name+" returned hosts that DNS must have", err)
	}
	for i := range peers {
		if q := &peers[i]; len(q.Addrs) == 0 {
			h := hosts[hosturl.Canonical(q.Host)]
			q.Addrs = h.Addrs
			q.Alias = h.Alias
			q.TTL = max(q.TTL, h.TTL)
		}
	}
	return peers, nil
}

// port is the peer's port: its own, or that of its URL, or that of etcd's configuration, or
// etcd's default.
func (p *provider) port(w plugins.Peer) uint16 {
	if w.Port != 0 {
		return uint16(w.Port)
	}
	for _, raw := range w.PeerURLs {
		if u, ok := hosturl.Split(raw); ok {
			return u.Port
		}
	}
	if len(p.env.PeerPorts) == 1 {
		return p.env.PeerPorts[0]
	}
	return defaultPort
}
