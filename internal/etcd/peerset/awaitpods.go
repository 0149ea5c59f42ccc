package peerset

import (
	"context"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/report/progress"
)

const (
	// podsTime is how long pods that start together may take to get their records.
	podsTime = 5 * time.Second
	// podsInterval is as short as the first pauses of discovery, so that a boot without a cache is no slower.
	podsInterval = 40 * time.Millisecond
	// podsQueryTime is the most that a dead name server adds to a boot.
	podsQueryTime = 500 * time.Millisecond

	systemResolvConf = "/etc/resolv.conf"
)

// AwaitPods delays a pod's first query until its Service lists all members, for at most podsTime. The
// cluster's DNS cache could keep an earlier, incomplete answer for 30 s. Meanwhile it asks for the SRV
// records of the Service's own name, which nothing else needs. Their content only ends the delay.
func (f *Finder) AwaitPods(ctx context.Context) {
	service := f.ownService()
	if service == "" {
		return
	}
	config, err := dns.ClientConfigFromFile(systemResolvConf)
	if err == nil && len(config.Servers) > 0 {
		f.awaitPodsAt(ctx, net.JoinHostPort(config.Servers[0], config.Port), service)
	}
}

// ownService returns the full name of this pod's Service if discovery asks the pod's own name servers
// about it. Otherwise it returns "".
func (f *Finder) ownService() string {
	source, err := url.Parse(f.Source)
	if err != nil || (source.Scheme != "srv" && source.Scheme != "dns") {
		return ""
	}
	namesServer := len(f.DNSServers) > 0 || source.Query().Has("server")
	otherResolvConf := f.ResolvConf != "" && f.ResolvConf != systemResolvConf
	if namesServer || otherResolvConf {
		return ""
	}
	_, service, _ := strings.Cut(f.ReadPod().Host, ".")
	if !strings.HasPrefix(service+".", hosturl.Canonical(source.Hostname())+".") {
		return ""
	}
	return service
}

func (f *Finder) awaitPodsAt(ctx context.Context, server, service string) {
	if end, limited := ctx.Deadline(); limited && time.Until(end) < 2*podsTime { // Discovery needs the time more.
		return
	}
	delay, cancel := context.WithTimeout(ctx, podsTime)
	defer cancel()
	for f.podsMissing(delay, server, service) {
		f.OnWait(progress.Wait{For: "the pods' DNS records", Cause: service + " does not list all pods yet"}.Within(ctx, podsInterval))
		if sleep.For(delay, podsInterval) != nil {
			return
		}
	}
}

// podsMissing reports whether the server lists too few pods. It is false after a failure, which discovery
// reports, and for a server that knows the Service but has no such records.
func (f *Finder) podsMissing(ctx context.Context, server, service string) bool {
	query := new(dns.Msg).SetQuestion(dns.Fqdn(service), dns.TypeSRV)
	query.SetEdns0(dns.DefaultMsgSize, false)
	client := dns.Client{Timeout: podsQueryTime}
	reply, _, err := client.ExchangeContext(ctx, query, server)
	if err != nil || reply.Truncated {
		return false
	}
	pods := map[string]bool{} // A pod has one record for each port.
	for _, rr := range reply.Answer {
		if record, ok := rr.(*dns.SRV); ok {
			pods[record.Target] = true
		}
	}
	return len(pods) < f.Size && (len(pods) > 0 || reply.Rcode == dns.RcodeNameError)
}
