package resolve

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/panics"
)

// Host is what DNS says about a host name.
type Host struct {
	Addrs []netip.Addr // sorted
	Alias string       // the name behind aliases, "" where there are none
	TTL   time.Duration
}

// Hosts resolves all names, A and AAAA in parallel, or fails: it never returns some of them.
// An IP address is its own answer. The error lists every host that does not resolve, with the
// reason, and those that do.
//
// Addresses of one family are enough: if the other one fails, or is not answered in time, that
// is reported, and the result is still used. If this host is not found with it, the records
// are asked again.
func (p *Pass) Hosts(ctx context.Context, names []string) (map[string]Host, error) {
	names = slices.Clone(names)
	for i := range names {
		names[i] = hosturl.Canonical(names[i])
	}
	slices.Sort(names)
	names = slices.Compact(names)
	hosts := make([]Host, len(names))
	errs := make([]*discovery.Error, len(names))
	var wg panics.Group
	slots := make(chan struct{}, maxParallel)
	for i, name := range names {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			hosts[i], errs[i] = p.host(ctx, name)
		})
	}
	wg.Wait()
	return mergeHosts(names, hosts, errs)
}

// mergeHosts returns all hosts, or one error in which hosts with the same problem share a line.
func mergeHosts(names []string, hosts []Host, errs []*discovery.Error) (map[string]Host, error) {
	out := make(map[string]Host, len(names))
	var resolved, problems []string
	var failed []*discovery.Error
	affected := map[string][]string{} // host names by problem
	all := &discovery.Error{Kind: discovery.Retry}
	for i, err := range errs {
		if err == nil {
			out[names[i]] = hosts[i]
			resolved = append(resolved, fmt.Sprintf("%s=%s", names[i], hosts[i].Addrs[0]))
			all.Seen = append(all.Seen, discovery.Peer{Host: names[i], Addrs: hosts[i].Addrs})
			continue
		}
		failed = append(failed, err)
		// The last detail is the query, which differs for every host.
		problem := strings.Join(err.Details[:max(len(err.Details)-1, 0)], ", ")
		if affected[problem] == nil {
			problems = append(problems, problem)
		}
		affected[problem] = append(affected[problem], names[i])
		all.AtDeadline = cmp.Or(err.AtDeadline, all.AtDeadline)
		for _, h := range err.Hints {
			if !slices.Contains(all.Hints, h) {
				all.Hints = append(all.Hints, h)
			}
		}
		if doubled(names[i]) {
			all.Hints = append(all.Hints, names[i]+" repeats its domain: add the missing trailing dot in the zone file")
		}
	}
	switch len(failed) {
	case 0:
		return out, nil
	case 1:
		all.Msg = failed[0].Msg
		all.Details = failed[0].Details
		all.Err = failed[0].Err
	default:
		all.Msg = fmt.Sprintf("%d of %d host names do not resolve", len(failed), len(names))
		for _, problem := range problems {
			all.Details = append(all.Details, strings.Join(affected[problem], ", ")+" ("+problem+")")
		}
		all.Details = append(all.Details, failed[0].Details[max(len(failed[0].Details)-1, 0):]...)
	}
	if len(resolved) > 0 {
		all.Details = append(all.Details, "resolved: "+strings.Join(resolved, " "))
	}
	return nil, all
}

// localhost always has the loopback addresses, and servers are not asked for it (RFC 6761, section 6.3).
const localhost = "localhost"

// host returns the addresses of one name.
func (p *Pass) host(ctx context.Context, name string) (Host, *discovery.Error) {
	var h Host
	if ip, err := netip.ParseAddr(name); err == nil {
		h.Addrs = []netip.Addr{ip}
		return h, nil
	}
	if name == localhost {
		h.Addrs = []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}
		return h, nil
	}
	return p.hostDespiteStub(ctx, name)
}

// askHost asks for both families at once.
func (p *Pass) askHost(ctx context.Context, name string) (Host, *discovery.Error) {
	var h Host
	types := slices.DeleteFunc([]uint16{dns.TypeA, dns.TypeAAAA}, func(t uint16) bool { return !p.wants(t) })
	answers := make([]Answer, len(types))
	errs := make([]error, len(types))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg panics.Group
	for i, t := range types {
		wg.Go(func() {
			answers[i], errs[i] = p.Ask(ctx, name, t)
			if answers[i].Outcome == Found { // the other family gets the time of one more exchange
				time.AfterFunc(p.timeout, cancel)
			}
		})
	}
	wg.Wait()
	for _, a := range answers {
		h.add(a)
	}
	for i, err := range errs {
		switch {
		case err == nil:
		case len(h.Addrs) == 0:
			e := AsError(err)
			for j, a := range answers {
				if errs[j] == nil { // the other family has no addresses, which says little on its own
					e.Details = slices.Insert(e.Details, max(len(e.Details)-1, 0), a.Summary())
				}
			}
			e.Hints = append(slices.Clone(e.Hints), withheldHints(answers)...)
			return h, e
		default:
			known := AsError(err)
			known.Hints = nil
			p.LogOnce(zap.WarnLevel, name+dns.TypeToString[types[i]],
				fmt.Sprintf("the %s records of %s are unknown, using only its other addresses: %v", dns.TypeToString[types[i]], name, known))
			h.TTL = max(h.TTL, time.Second) // the answer may change soon
		}
	}
	if name == p.own { // perhaps from systemd-resolved
		h.Addrs = slices.DeleteFunc(h.Addrs, netip.Addr.IsLinkLocalUnicast)
	}
	if len(h.Addrs) > 0 {
		return h, nil
	}
	a := answers[0] // all are negative; the message shows the longest SOA minimum
	var asked []string
	for i, other := range answers {
		a.Minimum = max(a.Minimum, other.Minimum)
		a.Cache = cmp.Or(a.Cache, other.Cache)
		asked = append(asked, dns.TypeToString[types[i]])
	}
	e := a.Negative()
	if a.Alias == "" {
		e.Msg = fmt.Sprintf("no %s record for %s", strings.Join(asked, "/"), name)
	}
	e.Hints = append(e.Hints, withheldHints(answers)...)
	if !strings.Contains(name, ".") {
		e.Hints = append(e.Hints, name+" is asked for as it is: /etc/hosts and search domains are not used, so write the full name")
	}
	return h, e
}

// withheldHints say what to do about a resolver that hides private addresses. Most of them are
// IPv4, but not all.
func withheldHints(answers []Answer) []string {
	i := slices.IndexFunc(answers, func(a Answer) bool { return a.Withheld })
	if i < 0 {
		return nil
	}
	return []string{
		fmt.Sprintf("%s answers like a resolver that withholds private addresses (DNS rebind protection): exempt the domain there (dnsmasq: "+
			"rebind-domain-ok, unbound: private-domain), or ask the zone's own server with --dns-server", answers[i].Server),
	}
}

func (h *Host) add(a Answer) {
	for _, rr := range a.Records {
		if ip := Addr(rr); ip.IsValid() {
			h.Addrs = append(h.Addrs, ip)
		}
	}
	slices.SortFunc(h.Addrs, netip.Addr.Compare)
	h.Addrs = slices.Compact(h.Addrs)
	h.TTL = max(h.TTL, a.TTL)
	if a.Alias != "" && a.Outcome == Found {
		h.Alias = a.Alias
	}
}

// Addr is the address of an A or AAAA record, IPv4 unmapped.
func Addr(rr dns.RR) netip.Addr {
	var ip netip.Addr
	switch rr := rr.(type) {
	case *dns.A:
		ip, _ = netip.AddrFromSlice(rr.A)
	case *dns.AAAA:
		ip, _ = netip.AddrFromSlice(rr.AAAA)
	}
	return ip.Unmap()
}

// Complete takes the hosts from the additional section of a, if that is complete: an address
// for each name, the same families for all of them, and every family in which this host has
// addresses. A server may leave out the AAAA records, for example to save space; an IPv6 host
// that used such an answer might not find itself.
func (p *Pass) Complete(a Answer, names []string) (map[string]Host, bool) {
	out := map[string]Host{}
	for _, name := range names {
		out[hosturl.Canonical(name)] = Host{}
	}
	for _, rr := range a.Additional {
		name := hosturl.Canonical(rr.Header().Name)
		h, ok := out[name]
		if ok && rr.Header().Class == dns.ClassINET && Addr(rr).IsValid() && p.wants(rr.Header().Rrtype) {
			h.add(Answer{Records: []dns.RR{rr}, TTL: seconds(rr.Header().Ttl)})
			out[name] = h
		}
	}
	need4, need6 := p.has4, p.has6
	for _, h := range out {
		need4 = need4 || slices.ContainsFunc(h.Addrs, netip.Addr.Is4)
		need6 = need6 || slices.ContainsFunc(h.Addrs, netip.Addr.Is6)
	}
	for _, h := range out {
		lacks4 := need4 && !slices.ContainsFunc(h.Addrs, netip.Addr.Is4)
		lacks6 := need6 && !slices.ContainsFunc(h.Addrs, netip.Addr.Is6)
		incomplete := len(h.Addrs) == 0 || lacks4 || lacks6
		if incomplete || p.mayBeFromHostsFile(h) {
			return nil, false
		}
	}
	return out, true
}

// doubled reports whether a name ends in the same labels twice, like
// etcd-1.example.com.example.com.
func doubled(name string) bool {
	labels := strings.Split(name, ".")
	for n := 1; 2*n <= len(labels); n++ {
		end := labels[len(labels)-n:]
		if slices.Equal(end, labels[len(labels)-2*n:len(labels)-n]) {
			return true
		}
	}
	return false
}
