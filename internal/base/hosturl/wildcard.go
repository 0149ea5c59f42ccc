package hosturl

import "net/netip"

// Wildcard reports whether a host stands for every address of a machine: 0.0.0.0, :: or none.
func Wildcard(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || (err == nil && ip.Unmap().IsUnspecified())
}

// ReplaceWildcard returns a member's client URLs, with the hosts of its peer URLs in place of a
// wildcard host. etcd lets a member advertise 0.0.0.0 or [::], but whoever dials that address
// reaches their own machine. A URL stays as it is if no peer URL has a usable host.
func ReplaceWildcard(clientURLs, peerURLs []string) []string {
	var hosts []string
	for _, raw := range peerURLs {
		if host := Host(raw); !Wildcard(host) {
			hosts = append(hosts, host)
		}
	}
	var urls []string
	for _, raw := range clientURLs {
		u, ok := Split(raw)
		if !ok || !Wildcard(u.Host) || len(hosts) == 0 {
			urls = appendNew(urls, raw)
			continue
		}
		for _, u.Host = range hosts {
			urls = appendNew(urls, u.String())
		}
	}
	return urls
}
