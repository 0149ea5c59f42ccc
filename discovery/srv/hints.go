package srv

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/etcdinit/etcdinit/discovery/internal/resolve"
	"github.com/etcdinit/etcdinit/internal/base/shell"
)

const publishHint = "set publishNotReadyAddresses: true in the headless Service, because a pod that is not ready has no records without it"

// emptyHints explain that neither the name as written nor the searched domains have SRV records.
//
//	seen                                    | hints
//	----------------------------------------|--------------------------------------------
//	in a pod, the Service has addresses     | the port's name
//	in a pod, its name exists without them  | the port's name, publishNotReadyAddresses
//	in a pod, otherwise                     | publishNotReadyAddresses, the domain, the port's name
//	elsewhere                               | the domain
//
// In a pod, the first hint also suspects the Service's name, because many charts have a second Service for clients.
func (s *search) emptyHints(ctx context.Context, pass *resolve.Pass) []string {
	written := s.written
	p := written.provider
	empty := slices.DeleteFunc(s.all(), func(c *candidate) bool { return !c.empty() })
	firstLookupFailed := written.err != nil && s.writtenIsAskedFirst
	if len(empty) == 0 || (firstLookupFailed && !s.inPod) { // No answer has shown that records are missing.
		return nil
	}
	var domain []string
	if written.err != nil || (written.answer.Outcome == resolve.NXDomain && written.answer.Alias == "") {
		domain = []string{p.domainHint()}
	}
	if !p.env.Pod {
		return domain
	}
	checkService := fmt.Sprintf("check that %q is the Service in the StatefulSet's serviceName, and ", p.domain)
	switch serviceOutcome(ctx, pass, empty) {
	case resolve.Found:
		return []string{checkService + p.portHint()}
	case resolve.NoData:
		return []string{checkService + p.portHint(), publishHint}
	default:
		return slices.Concat([]string{checkService + publishHint}, domain, []string{p.portHint()})
	}
}

func (p *provider) domainHint() string {
	if p.absolute && (strings.HasSuffix(p.domain, ".svc") || !strings.Contains(p.domain, ".")) {
		return fmt.Sprintf("the final dot of %q turns the search list off: remove the dot, or write the full domain", p.domain+".")
	}
	return fmt.Sprintf("check that %q is the right domain", p.domain)
}

func (p *provider) portHint() string {
	source := shell.Word("srv://" + p.domain + "?service=NAME")
	return fmt.Sprintf("name the Service's peer port %s, or give the port's name with --discovery=%s", p.service, source)
}

// serviceOutcome asks for the addresses of each domain that may be a Service's full name, until one exists.
func serviceOutcome(ctx context.Context, pass *resolve.Pass, candidates []*candidate) resolve.Outcome {
	ctx, cancel := context.WithTimeout(ctx, clientTime)
	defer cancel()
	for _, c := range candidates {
		if labels := strings.Split(c.domain, "."); len(labels) < 4 || labels[2] != "svc" {
			continue
		}
		if a, err := pass.Ask(ctx, c.domain, dns.TypeA); err == nil && a.Outcome != resolve.NXDomain {
			return a.Outcome
		}
	}
	return resolve.NXDomain
}
