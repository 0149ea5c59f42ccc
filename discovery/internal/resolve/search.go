package resolve

import (
	"bytes"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/smallfile"
)

// SearchList is what resolv.conf sets for names without a final dot.
type SearchList struct {
	Domains []string // canonical, in the file's order
	Ndots   int
}

// SearchList reads resolv.conf, even if the servers are set elsewhere. If the file has no search
// domain or cannot be read, the list has the domain of the host name, as in etcd's resolver.
func (c *Client) SearchList() SearchList {
	list := SearchList{Ndots: 1}
	if text, err := smallfile.ReadUpTo(c.resolvConf, maxFile); err == nil {
		if conf, err := dns.ClientConfigFromReader(bytes.NewReader(plainConf(text))); err == nil {
			list.Ndots = conf.Ndots
			list.Domains = validDomains(conf.Search)
		}
	}
	if _, domain, found := strings.Cut(c.own, "."); found && len(list.Domains) == 0 {
		list.Domains = validDomains([]string{domain})
	}
	return list
}

// validDomains returns each domain once, up to a comment. The root, which systemd-resolved writes for an
// empty list, is no search domain.
func validDomains(listed []string) (domains []string) {
	for _, domain := range listed {
		if strings.HasPrefix(domain, "#") || strings.HasPrefix(domain, ";") {
			break
		}
		domain = hosturl.Canonical(domain)
		if hosturl.CheckHost(domain) == nil && !slices.Contains(domains, domain) {
			domains = append(domains, domain)
		}
	}
	return domains
}

// Short reports whether a name has fewer dots than ndots. The system's resolver tries the search
// list first for such a name.
func (l SearchList) Short(name string) bool { return strings.Count(name, ".") < l.Ndots }
