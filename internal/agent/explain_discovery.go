package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/exit"
)

// explainDiscovery makes a refusal from a discovery error: what was asked, which node asked,
// where its data are, and the read-only commands that ask again.
func (a *agent) explainDiscovery(err error) error {
	e, ok := errors.AsType[*discovery.Error](err)
	if !ok || exit.Refusal(err) != nil {
		return err
	}
	directory := ""
	if a.state != nil { // otherwise this run only searches the members
		directory = fmt.Sprintf(", its data-dir %s; %s", a.Etcd.DataDir, a.committedWords())
	}
	refusal := &exit.Error{
		Status: exit.Of(err), Reason: exit.Reason(err), Msg: "finding the members in " + strings.TrimSuffix(sourceWords(a.Source), ":"),
		Err: fmt.Errorf("%w%s; %s%s", err, a.ownRecordWords(e), a.nodeWords(), directory),
	}
	if e.Kind != discovery.Config && !a.Pod && a.Flags != "" { // in a pod there is no shell
		refusal.Commands = []string{"etcdinit discover" + a.Flags}
	}
	return refusal
}

// ownRecordWords warns if this node's own record is, or may be, among the missing ones: a
// service that publishes it only when etcd is healthy would wait without limit.
func (a *agent) ownRecordWords(e *discovery.Error) string {
	if e.Kind != discovery.Retry || len(e.Seen) == 0 {
		return ""
	}
	const why = "it must exist before etcd starts, so a service that publishes it only when etcd runs or is healthy can never complete the set"
	_, err := a.match(e.Seen)
	switch self, ok := errors.AsType[*discovery.Error](err); {
	case !ok || self.Kind != discovery.NotSelf:
		return ""
	case slices.ContainsFunc(e.Seen, func(p discovery.Peer) bool { return len(p.Addrs) == 0 }): // not looked up yet
		return "; if this node's own record is among the missing ones: " + why
	}
	return "; this node's own record is among the missing ones: " + why
}

// nodeWords names this node by its addresses and names, by which it is found.
func (a *agent) nodeWords() string {
	local, err := a.local()
	if err != nil {
		return "this node (" + err.Error() + ")"
	}
	name := cmp.Or(local.Name, local.NameHint, local.Hostname)
	addrs := local.Addrs
	if local.Explicit.IsValid() {
		addrs = append(addrs[:0:0], local.Explicit)
	}
	var list []string
	for _, addr := range addrs {
		if len(addrs) == 1 || !addr.IsLinkLocalUnicast() && !addr.IsLoopback() {
			list = append(list, addr.String())
		}
	}
	return "this node is " + name + " (" + strings.Join(list, ", ") + ")"
}

// hostNetwork adds a hint to the discovery error of a pod that uses the node's resolver:
// hostNetwork without its dnsPolicy. Names outside the cluster work with that resolver.
func (a *agent) hostNetwork(p discovery.Provider) discovery.Provider {
	source, err := url.Parse(a.Source)
	if !a.Pod || err != nil || !strings.Contains(source.Hostname()+".", ".svc.") {
		return p
	}
	return hinted{p, cmp.Or(a.ResolvConf, "/etc/resolv.conf")}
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
	c.Hints = append([]string{h.resolvConf + " has no cluster domain in its search list (svc.…): a pod with hostNetwork: true needs dnsPolicy: ClusterFirstWithHostNet"}, e.Hints...)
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
