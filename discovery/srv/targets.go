package srv

import (
	"context"
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/discovery/internal/resolve"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/phrase"
)

// hostNames are the targets of an answer that can be resolved.
func hostNames(a resolve.Answer) []string {
	var names []string
	for _, rr := range a.Records {
		if r, ok := rr.(*dns.SRV); ok && hosturl.CheckHost(hosturl.Canonical(r.Target)) == nil {
			names = append(names, hosturl.Canonical(r.Target))
		}
	}
	return names
}

// targets are the addresses of an answer's hosts, or the reason why some are missing.
type targets struct {
	hosts map[string]resolve.Host
	err   *discovery.Error
}

// resolveTargets takes the addresses from the additional section if that is complete, and asks otherwise.
func resolveTargets(ctx context.Context, pass *resolve.Pass, a resolve.Answer) targets {
	names := hostNames(a)
	if hosts, ok := pass.Complete(a, names); ok {
		return targets{hosts: hosts}
	}
	hosts, err := pass.Hosts(ctx, names)
	if err != nil {
		return targets{err: resolve.AsError(err, "targets of: "+a.Name)}
	}
	return targets{hosts: hosts}
}

// addrs are all addresses that are known, sorted.
func (t targets) addrs() []netip.Addr {
	var all []netip.Addr
	for _, h := range t.hosts {
		all = append(all, h.Addrs...)
	}
	if t.err != nil {
		for _, p := range t.err.Seen {
			all = append(all, p.Addrs...)
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

// include reports whether a target has one of the local addresses. As in discovery.MatchSelf, a
// loopback address counts only if no target has another kind.
func (t targets) include(local []netip.Addr) bool {
	all := t.addrs()
	if routable := slices.DeleteFunc(slices.Clone(all), netip.Addr.IsLoopback); len(routable) > 0 {
		all = routable
	}
	return slices.ContainsFunc(local, func(a netip.Addr) bool { return slices.Contains(all, a.Unmap()) })
}

func (t targets) String() string {
	all := t.addrs()
	if len(all) == 0 {
		return "records, but no target has an address"
	}
	return "records for " + phrase.List(all, ", ", netip.Addr.String)
}
