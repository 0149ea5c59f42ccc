package peerset

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/etcdinit/etcdinit/discovery"
)

// withHostNetworkHint adds a hint to the discovery error of a pod that uses the node's resolver:
// hostNetwork without its dnsPolicy. Names outside the cluster work with that resolver.
func (f *Finder) withHostNetworkHint(p discovery.Provider) discovery.Provider {
	source, err := url.Parse(f.Source)
	if !f.Pod || err != nil || !strings.Contains(source.Hostname()+".", ".svc.") {
		return p
	}
	return hinted{p, cmp.Or(f.ResolvConf, systemResolvConf)}
}

type hinted struct {
	discovery.Provider
	resolvConf string
}

func (h hinted) Discover(ctx context.Context) ([]discovery.Peer, error) {
	peers, err := h.Provider.Discover(ctx)
	e, ok := errors.AsType[*discovery.Error](err)
	if !ok || e.Kind != discovery.Retry || len(e.Seen) > 0 || !nodesResolver(h.resolvConf) {
		return peers, err
	}
	c := *e
	hint := h.resolvConf + " has no cluster domain in its search list (svc.…): " +
		"a pod with hostNetwork: true needs dnsPolicy: ClusterFirstWithHostNet"
	c.Hints = append([]string{hint}, e.Hints...)
	return peers, &c
}

// nodesResolver reports whether a file has none of the search domains that Kubernetes gives a
// pod: svc.cluster.local, or svc. and another cluster domain.
func nodesResolver(path string) bool {
	config, err := dns.ClientConfigFromFile(path)
	return err == nil && !slices.ContainsFunc(config.Search, func(domain string) bool {
		return strings.HasPrefix(domain, "svc.") || strings.Contains(domain, ".svc.")
	})
}
