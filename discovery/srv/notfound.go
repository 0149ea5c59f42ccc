package srv

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/discovery/internal/resolve"
	"github.com/etcdinit/etcdinit/internal/base/dnscache"
)

// notFound is the error for a search that has chosen no name. The candidates are the domain as
// written, and the domain completed with each search domain of resolv.conf.
func (s *search) notFound(ctx context.Context, pass *resolve.Pass) *discovery.Error {
	if s.schemeErr != nil { // choose has already called otherScheme.
		return s.schemeErr
	}
	if e := s.otherScheme(ctx, pass); e != nil {
		return e
	}
	written := s.written
	details := s.details()
	// Usable records were not chosen, so a failure at an earlier search domain has ruled them out.
	ruledOut := slices.ContainsFunc(s.searched, func(c *candidate) bool { return c.found() && s.countsWithoutNodeAddress(c) })
	failed := slices.IndexFunc(s.searched, func(c *candidate) bool {
		if resolve.NotServed(c.err) && !ruledOut { // A zone's own server refuses other zones, which is normal.
			return false
		}
		affectsChoice := s.countsWithoutNodeAddress(c) || written.found()
		return c.err != nil && affectsChoice
	})
	foreign := slices.IndexFunc(s.searched, (*candidate).found) // Records that were not chosen lack this node's address.
	switch {
	case written.err != nil && s.writtenIsAskedFirst: // The first query has failed. Its error is returned below.
	case failed >= 0:
		c := s.searched[failed]
		e := resolve.AsError(c.err, s.details(c)...)
		// Otherwise this is a member in a pod, and the search domain that has failed is the pod's own.
		if !s.hasMemberSettings || written.found() {
			e.Hints = append(e.Hints, "write the full domain with a final dot, so that the search list is not needed")
		}
		return e
	case foreign >= 0 && !s.inPod:
		// Seen stays empty, so progress messages show no peers that may be another cluster's.
		return &discovery.Error{
			Kind: discovery.Retry, Negative: true, Msg: "this node's address is not in the SRV records of " + s.searched[foreign].answer.Name,
			Details: details,
			Hints: dnscache.Hints(s.searched[foreign].answer.Cache, []string{
				"records below a search domain count only with this node's address: add this node's record, or write the full domain",
				"behind NAT, set --self-ip to this node's address in the records",
			}),
		}
	}
	var e *discovery.Error
	if written.err != nil {
		e = resolve.AsError(written.err, details...)
	} else {
		e = resolve.AsError(written.answer.Negative(), details...)
	}
	if e.Kind == discovery.Retry {
		e.Hints = slices.Concat(e.Hints, s.emptyHints(ctx, pass))
	}
	if !s.inPod && !strings.Contains(written.domain, ".") { // The records of a short name are below a search domain.
		for _, c := range s.searched {
			e.Hints = dnscache.Hints(c.answer.Cache, e.Hints)
		}
	}
	return e
}

// details lists what each search domain has returned.
func (s *search) details(except ...*candidate) (details []string) {
	for _, c := range s.searched {
		var result string
		switch {
		case c.state != ended, slices.Contains(except, c):
			continue
		case c.err != nil:
			result = resolve.AsError(c.err).Details[0]
		case c.targets != nil:
			result = c.targets.String()
		default:
			result = c.answer.Summary()
		}
		details = append(details, fmt.Sprintf("searched: %s (%s)", c.recordName(c.service), result))
	}
	return details
}

// otherScheme returns the error for records that exist only for the other scheme, or nil.
func (s *search) otherScheme(ctx context.Context, pass *resolve.Pass) *discovery.Error {
	s.schemeChecked = true     // choose calls this at most once, and keeps the result in schemeErr.
	if s.written.other == "" { // The option service has set the label, so there is no other one.
		return nil
	}
	swapped := *s
	swapped.written = s.written.swapped()
	swapped.searched = nil
	for _, c := range s.searched {
		swapped.searched = append(swapped.searched, c.swapped())
	}
	c := swapped.choose(ctx, pass)
	if c == nil {
		return nil
	}
	// c is swapped, so c.other is the label of etcd's own scheme. Its records may have appeared meanwhile.
	own, err := pass.Ask(ctx, c.recordName(c.other), dns.TypeSRV)
	if err != nil || own.Outcome == resolve.Found {
		return nil //nolint:nilerr // a failed query does not show that the scheme is wrong
	}
	return c.wrongScheme(own, c.answer)
}

// swapped returns the same name with the label of the other scheme. A name that has failed or is slow
// is not asked again.
func (c *candidate) swapped() *candidate {
	if c.err != nil || c.state == slow {
		return &candidate{provider: c.provider, ofPod: c.ofPod, state: ended, err: cmp.Or(c.err, os.ErrDeadlineExceeded)}
	}
	p := *c.provider
	p.service = c.other
	p.other = c.service
	return &candidate{provider: &p, ofPod: c.ofPod}
}

// wrongScheme is the error for records under the label of the other scheme, and none under the right one.
// a is the negative answer. Caches may repeat it for a.Minimum, so the error is not final until then.
func (p *provider) wrongScheme(a, other resolve.Answer) *discovery.Error {
	peer := "http"
	there := "https"
	if p.env.PeerScheme == "https" {
		peer, there = there, peer
	}
	return &discovery.Error{
		Kind: discovery.Config, Stale: a.Minimum,
		Msg: fmt.Sprintf("etcd's peer scheme is '%s', but the SRV records are for '%s'", peer, there),
		Details: []string{
			fmt.Sprintf("'%s' has no records (%s)", a.Name, a.Summary()),
			fmt.Sprintf("'%s' has %d", other.Name, len(other.Records)),
		},
		Hints: dnscache.Hints(a.Cache, []string{"change etcd's peer TLS configuration, or the records"}),
	}
}

// withDockerHint adds advice if Docker's own DNS was asked, which has no SRV records for its
// containers.
func withDockerHint(pass *resolve.Pass, e *discovery.Error) error {
	own := netip.AddrFrom4([4]byte{127, 0, 0, 11})
	if slices.ContainsFunc(pass.Servers(), func(s netip.AddrPort) bool { return s.Addr() == own }) {
		e.Hints = slices.Insert(e.Hints, 0, "127.0.0.11 is Docker's own DNS, which has no SRV records for containers: "+
			"give them one network alias and use dns://ALIAS:2380, or list them (static:)")
	}
	return e
}
