package etcdconf

import "net/netip"

// ClientURLsOn returns the client URLs of a member on the given host. Every node has the same
// configuration, so that member uses the ports of this node's etcd.
func (c *Config) ClientURLsOn(host string) []string {
	var urls []string
	for _, l := range c.PublicListeners() {
		urls = append(urls, l.URL(host))
	}
	return urls
}

// OwnClientURLs returns the client URLs of this node's etcd: those that it advertises, or else
// those that it listens on.
func (c *Config) OwnClientURLs() []string {
	if len(c.AdvertiseClients) > 0 {
		return c.AdvertiseClients
	}
	return LocalURLs(c.ClientListeners())
}

// LocalURLs returns the URLs at which a program on this host reaches the TCP listeners.
func LocalURLs(listeners []Listener) (urls []string) {
	for _, l := range listeners {
		host := l.Host
		if addr, err := netip.ParseAddr(host); host == "" || (err == nil && addr.IsUnspecified()) {
			host = "127.0.0.1"
		}
		if !l.Unix() {
			urls = append(urls, l.URL(host))
		}
	}
	return urls
}
