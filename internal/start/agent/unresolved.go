package agent

import (
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// nameCheckTime is how long the check of the members' names may delay etcd's start.
const nameCheckTime = time.Second

// warnOfUnresolvedNames warns if this run has seeded members that etcd will not find. etcd gets only
// their names, and asks the system's resolver for them.
//
// The check must directly precede etcd's start. An earlier lookup could leave a negative answer in a
// cache, which would then delay etcd.
func (a *agent) warnOfUnresolvedNames(ctx context.Context) {
	firstStart := a.wroteSeed || a.releasedSeed
	if !firstStart || !bypassesSystemResolver(&a.Discovery) {
		return
	}
	var hosts []string
	for _, m := range a.state.Members {
		for _, u := range m.PeerURLs {
			if host := hosturl.Host(u); m.ID != a.state.MemberID && !hosturl.IsIP(host) {
				hosts = append(hosts, host)
			}
		}
	}
	slices.Sort(hosts)
	missing := a.unresolvedNames(ctx, slices.Compact(hosts))
	if len(missing) == 0 {
		return
	}
	a.warnOf(exit.Message{
		Msg: "etcd cannot connect to " + missing[0] + ", because this host does not resolve that name",
		Details: []string{
			exit.Detail("no such host", strings.Join(missing, ", ")),
			"etcd asks the system's resolver, and does not get the addresses that discovery has found",
		},
		Hints: []string{"make every host resolve these names, for example by forwarding their zone to its name server"},
	})
}

// bypassesSystemResolver reports whether discovery may get addresses that the system's resolver lacks.
// They come from another name server, a plugin, or the provider of a Go program.
func bypassesSystemResolver(o *peerset.Options) bool {
	if len(o.DNSServers) > 0 || (o.ResolvConf != "" && o.ResolvConf != "/etc/resolv.conf") {
		return true
	}
	source, err := url.Parse(o.Source)
	if err != nil {
		return false
	}
	switch source.Scheme {
	case "exec", "provider":
		return true
	case "srv", "dns":
		return source.Query().Has("server")
	}
	return false
}

// unresolvedNames returns the hosts that do not exist according to the system's resolver. A lookup that
// fails or times out proves nothing.
func (n *Node) unresolvedNames(ctx context.Context, hosts []string) []string {
	resolve := n.Discovery.Resolve
	if resolve == nil {
		resolve = net.DefaultResolver.LookupNetIP
	}
	ctx, cancel := context.WithTimeout(ctx, nameCheckTime)
	defer cancel()
	errs := make([]error, len(hosts))
	var lookups sync.WaitGroup
	for i, host := range hosts {
		lookups.Go(func() { _, errs[i] = resolve(ctx, "ip", host) })
	}
	lookups.Wait()
	var missing []string
	for i, err := range errs {
		if failure, ok := errors.AsType[*net.DNSError](err); ok && failure.IsNotFound {
			missing = append(missing, hosts[i])
		}
	}
	return missing
}
