package srv

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/discovery/internal/resolve"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/panics"
	"github.com/etcdinit/etcdinit/internal/base/phrase"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
)

// searchTime is how long one name may stay unanswered before the next one is tried.
const searchTime = 2 * time.Second

// reply is the result of one SRV query.
type reply struct {
	answer resolve.Answer
	err    error
}

func (r reply) found() bool { return r.err == nil && r.answer.Outcome == resolve.Found }

func (r reply) nxdomain() bool { return r.err == nil && r.answer.Outcome == resolve.NXDomain }

// ask asks for the peers' records.
func (p *provider) ask(ctx context.Context, pass *resolve.Pass) reply {
	answer, err := pass.Ask(ctx, p.owner(p.service), dns.TypeSRV)
	return reply{answer, err}
}

// below returns a provider for each search domain, in the order of the list.
func (p *provider) below(list resolve.SearchList) []*provider {
	// A Service's full name is NXDOMAIN for a moment in every boot. Searching would send each attempt
	// to the node's own search domains, whose servers may be slow.
	isService := func(domain string) bool {
		return strings.HasPrefix(domain, "svc.") && strings.HasSuffix(p.domain, "."+domain)
	}
	if slices.ContainsFunc(list.Domains, isService) {
		return nil
	}
	var all []*provider
	for _, domain := range list.Domains {
		completed := *p
		completed.domain = p.domain + "." + domain
		completed.searchDomain = domain
		if len(completed.owner(p.service)) <= maxName {
			all = append(all, &completed)
		}
	}
	return all
}

// lookUp asks for the name as written, and then below the search domains if that is allowed. The
// search is empty if the name as written decides.
func (p *provider) lookUp(ctx context.Context, pass *resolve.Pass) (written reply, s search) {
	if p.absolute {
		return p.ask(ctx, pass), search{}
	}
	list := p.dns.SearchList()
	candidates := p.below(list)
	if len(candidates) > 0 && list.Short(p.owner(p.service)) {
		return p.lookUpShort(ctx, pass, candidates)
	}
	written = p.ask(ctx, pass)
	if !written.nxdomain() {
		return written, search{}
	}
	return written, searchIn(ctx, pass, candidates)
}

// lookUpShort is lookUp for a name that is searched after any failure. A cluster's DNS forwards such
// a name, and may never answer. The search then starts while that query is still open.
func (p *provider) lookUpShort(ctx context.Context, pass *resolve.Pass, candidates []*provider) (reply, search) {
	asking, cancel := context.WithCancel(ctx)
	defer cancel()
	replied := make(chan panics.Result[reply], 1)
	go func() { replied <- panics.Try(func() reply { return p.ask(asking, pass) }) }()
	select {
	case result := <-replied:
		written := result.Get()
		if written.found() {
			return written, search{}
		}
		return written, searchIn(ctx, pass, candidates)
	case <-time.After(turn(ctx)):
	}
	s := searchIn(ctx, pass, candidates)
	if s.match != nil {
		cancel()
	}
	return (<-replied).Get(), s
}

// turn is how long one name may take if others follow. It leaves them most of the time until the deadline.
func turn(ctx context.Context) time.Duration {
	if end, limited := ctx.Deadline(); limited {
		return min(searchTime, time.Until(end)/3)
	}
	return searchTime
}

// search is the result of one try at the search list.
type search struct {
	match   *match      // the first answer that counts, or nil
	empty   []*provider // the domains that have no records
	foreign []string    // the names whose records lack this node's address
	details []string    // what each name has returned
	err     error       // the failure that has ended the search early, or nil
}

// match is an answer below a search domain.
type match struct {
	provider *provider
	answer   resolve.Answer
	targets  targets
}

// searchIn asks the candidates in turn, until one has an answer that counts.
func searchIn(ctx context.Context, pass *resolve.Pass, candidates []*provider) search {
	var s search
	for i, c := range candidates {
		if sleep.Over(ctx) {
			break
		}
		name := c.owner(c.service)
		r := c.askInTurn(ctx, pass, i < len(candidates)-1)
		switch {
		case r.err != nil && c.env.NoMember: // nothing would show that a later domain is another cluster's
			s.err = r.err
			return s
		case r.err != nil:
			s.note(name, resolve.AsError(r.err).Details[0])
			continue
		case !r.found():
			s.empty = append(s.empty, c)
			s.note(name, r.answer.Summary())
			continue
		}
		t := resolveTargets(ctx, pass, r.answer, hostNames(r.answer))
		if c.env.NoMember || t.include(pass.Local()) {
			s.match = &match{provider: c, answer: r.answer, targets: t}
			return s
		}
		s.foreign = append(s.foreign, name)
		s.note(name, t.String())
	}
	return s
}

// askInTurn is ask with a time limit if another domain may be asked next.
func (p *provider) askInTurn(ctx context.Context, pass *resolve.Pass, more bool) reply {
	if more && !p.env.NoMember {
		limited, cancel := context.WithTimeout(ctx, turn(ctx))
		defer cancel()
		return p.ask(limited, pass)
	}
	return p.ask(ctx, pass)
}

func (s *search) note(name, result string) {
	s.details = append(s.details, fmt.Sprintf("searched: %s (%s)", name, result))
}

// explain adds the results of a search without a match to the error of the name as written.
func (s *search) explain(written *discovery.Error) *discovery.Error {
	switch {
	case written.Kind != discovery.Retry:
		return written
	case s.err != nil:
		e := resolve.AsError(s.err, s.details...)
		e.Hints = append(e.Hints, "write the full domain with a final dot, so that the search list is not needed")
		return e
	case len(s.foreign) > 0:
		// It has no Seen, because those peers may be another cluster's.
		return &discovery.Error{
			Kind: discovery.Retry, Negative: true, Msg: "this node's address is not in the SRV records of " + s.foreign[0],
			Details: s.details,
			Hints: []string{
				"records below a search domain count only with this node's address: add this node's record, or write the full domain",
				"behind NAT, set --self-ip to this node's address in the records",
			},
		}
	}
	return resolve.AsError(written, s.details...)
}

// otherScheme returns the error for records that exist only for the other scheme, or nil.
func (s *search) otherScheme(ctx context.Context, pass *resolve.Pass) *discovery.Error {
	var candidates []*provider
	for _, c := range s.empty {
		if c.other != "" {
			swapped := *c
			swapped.service = c.other
			swapped.other = c.service
			candidates = append(candidates, &swapped)
		}
	}
	m := searchIn(ctx, pass, candidates).match
	if m == nil {
		return nil
	}
	// The records may have appeared between the two queries.
	own, err := pass.Ask(ctx, m.provider.owner(m.provider.other), dns.TypeSRV)
	if err != nil || own.Outcome == resolve.Found {
		return nil //nolint:nilerr // a failed query does not show that the scheme is wrong
	}
	return m.provider.wrongScheme(own, m.answer)
}

// peers reads the answer as that of a full name, and marks each peer with the search domain.
func (m *match) peers(ctx context.Context, pass *resolve.Pass) ([]discovery.Peer, error) {
	p := m.provider
	p.dns.LogOnce(zap.InfoLevel, "search "+p.searchDomain,
		fmt.Sprintf("found the SRV records below the search domain %s: %s", p.searchDomain, m.answer.Name))
	peers, err := p.read(ctx, pass, m.answer, func() targets { return m.targets })
	marked := peers
	if e, ok := errors.AsType[*discovery.Error](err); ok {
		marked = e.Seen
	}
	for i := range marked {
		marked[i].SearchDomain = p.searchDomain
	}
	return peers, err
}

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
func resolveTargets(ctx context.Context, pass *resolve.Pass, a resolve.Answer, names []string) targets {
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
