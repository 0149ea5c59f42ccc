package peerset

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/panics"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/seed"
)

// CheckOwnEntry refuses a new cluster from a List whose entry for this node leads to another machine.
// Each machine with a copy of that list would start a cluster of its own. etcd makes such a check only on an
// empty directory, and so never on a seed. A failed lookup refuses nothing, and gives a warning.
func (f *Finder) CheckOwnEntry(ctx context.Context, self seed.Member) (warnings []exit.Message, _ error) {
	if !f.FromInitialCluster() || f.peersConfirm(self) {
		return nil, nil
	}
	advertised := f.Etcd.AdvertisePeerURLs
	details := []string{exit.Detail("entry", self.Name+" at "+strings.Join(self.PeerURLs, ","))}
	if len(advertised) > 0 {
		details = append(details, exit.Detail("advertised", strings.Join(advertised, ",")))
	}
	if !slices.ContainsFunc(self.PeerURLs, namesMachine) && slices.ContainsFunc(advertised, namesMachine) {
		return []exit.Message{{
			Msg: "initial-cluster lists this member at a URL that no other machine can reach", Details: details,
			Note:  "Each machine with this list starts a cluster of its own.",
			Hints: []string{listEachMachineHint},
		}}, nil
	}
	oneURL := len(self.PeerURLs) == 1
	if oneURL && f.GivenSize() == len(f.List) { // Clones share --size, so it cannot vouch for a repeated name.
		return nil, nil
	}
	foreign, err := f.foreignURLs(ctx, self)
	if len(foreign) > 0 {
		natHint := "if the entry does lead here, as through NAT, set initial-advertise-peer-urls to its URLs"
		if oneURL {
			natHint = "for a single member behind NAT, set initial-advertise-peer-urls to the listed URL, or set --size 1"
		}
		return nil, &exit.Error{
			Status: exit.Config, Reason: exit.ReasonConfiguration,
			Msg:     "initial-cluster lists this member at " + foreign[0] + ", which does not lead to this machine",
			Details: details,
			Note:    "Each machine with this list could start a cluster of its own.",
			Hints:   []string{listEachMachineHint, natHint},
		}
	}
	if err != nil {
		warnings = append(warnings, exit.Message{
			Msg: "cannot check that this member's entry in initial-cluster leads to this machine", Details: append(details, err.Error()),
		})
	}
	return warnings, nil
}

const listEachMachineHint = "give each machine its own name, and list each with its initial-advertise-peer-urls"

// peersConfirm reports whether the barrier is check enough for the entry. It is not for an entry with
// several URLs, which may be several machines with one name, unless a whole cluster has such entries.
func (f *Finder) peersConfirm(self seed.Member) bool {
	if len(self.PeerURLs) == 1 {
		return len(f.List) > 1
	}
	const smallestRedundantCluster = 3
	fewerURLs := func(m seed.Member) bool { return len(m.PeerURLs) < len(self.PeerURLs) }
	return len(f.List) >= smallestRedundantCluster && !slices.ContainsFunc(f.List, fewerURLs)
}

// foreignURLs returns the entry's URLs that lead to no address which this node has or advertises. If there
// are none, the error is why that is uncertain.
func (f *Finder) foreignURLs(ctx context.Context, self seed.Member) (foreign []string, doubt error) {
	advertised := f.Etcd.AdvertisePeerURLs
	listed := slices.DeleteFunc(slices.Clone(self.PeerURLs), func(url string) bool {
		return !namesMachine(url) || hosturl.Share(advertised, []string{url})
	})
	if len(listed) == 0 {
		return nil, nil
	}
	// etcd never accepts more URLs than are advertised, so those get no benefit of the doubt.
	surplus := len(self.PeerURLs) > max(1, len(advertised))
	own, err := f.Addrs("")
	if err != nil && !surplus {
		return nil, err
	}
	own = slices.Concat(own, []netip.Addr{f.SelfIP})
	var elsewhere []hostLookup
	for _, l := range f.lookUpHosts(ctx, listed) {
		switch {
		case l.leadsTo(own):
		case l.err == nil, l.denied() && surplus && len(f.List) == 1:
			elsewhere = append(elsewhere, l)
		default: // A pod's name may get its address only later.
			doubt = l.err
		}
	}
	if len(elsewhere) > 0 && !surplus {
		for _, a := range f.lookUpHosts(ctx, advertised) {
			if a.err != nil {
				return nil, a.err
			}
			elsewhere = slices.DeleteFunc(elsewhere, func(l hostLookup) bool { return samePort(l.url, a.url) && l.leadsTo(a.addrs) })
		}
	}
	for _, l := range elsewhere {
		foreign = append(foreign, l.url)
	}
	return foreign, doubt
}

// namesMachine reports whether a URL means the same machine wherever it is used.
func namesMachine(url string) bool {
	host := hosturl.Host(url)
	return !hosturl.Loopback(host) && !hosturl.Wildcard(host)
}

func samePort(a, b string) bool {
	first, _ := hosturl.Split(a) // Both are from a configuration that was parsed.
	second, _ := hosturl.Split(b)
	return first.Port == second.Port
}

// hostLookup has the addresses of a URL's host.
type hostLookup struct {
	url   string
	addrs []netip.Addr
	err   error
}

func (f *Finder) lookUpHosts(ctx context.Context, urls []string) []hostLookup {
	all := make([]hostLookup, len(urls))
	var lookups panics.Group
	for i, url := range urls {
		lookups.Go(func() {
			addrs, err := f.resolver()(ctx, "ip", hosturl.Host(url))
			all[i] = hostLookup{url: url, addrs: addrs, err: err}
		})
	}
	lookups.Wait()
	return all
}

// denied reports whether a name server has answered that the host has no address.
func (l hostLookup) denied() bool {
	failure, ok := errors.AsType[*net.DNSError](l.err)
	return ok && failure.IsNotFound
}

// leadsTo reports whether the host has one of the addresses. Any loopback or link-local address counts too,
// because a machine's own name may have one that its list of addresses omits.
func (l hostLookup) leadsTo(addrs []netip.Addr) bool {
	return slices.ContainsFunc(l.addrs, func(a netip.Addr) bool {
		return !a.IsGlobalUnicast() || slices.ContainsFunc(addrs, func(b netip.Addr) bool { return a.Unmap() == b.Unmap() })
	})
}
