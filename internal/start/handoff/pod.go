package handoff

import (
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

// clientHost returns the host to advertise in place of a stored one. After a move, the stored host leads to
// nothing, or to the pod from which this volume was copied. It stays if etcd's certificate has only that
// name, as in a cluster that keeps its old names.
func (b *Builder) clientHost(stored string) string {
	pod := b.Discovery.ReadPod()
	if !pod.IsOtherPod(stored) {
		return stored
	}
	belowServices, _, _ := strings.Cut(pod.Host, ".svc.")
	for _, host := range []string{pod.Host, belowServices + ".svc", stored} {
		if !b.Etcd.ServerCertificateLacks(host) {
			return host
		}
	}
	return pod.Host
}

// discoveredClientURLs returns the client URLs of this node's entry. A copy that still asks the original's source
// can match the original's entry by a setting, so that entry's names count only with an address of this pod.
func (b *Builder) discoveredClientURLs() []string {
	entry := b.Found.SelfPeer()
	pod := b.Discovery.ReadPod()
	if pod.InOtherNamespace(entry.Host) && !overlap(entry.Addrs, pod.Addrs) {
		return b.withClientHosts(entry.ClientURLs)
	}
	return entry.ClientURLs
}

// withClientHosts applies clientHost to each URL.
func (b *Builder) withClientHosts(stored []string) (urls []string) {
	for _, raw := range stored {
		u, ok := hosturl.Split(raw)
		if host := b.clientHost(u.Host); ok && host != u.Host {
			u.Host = host
			raw = u.String()
		}
		urls = append(urls, raw)
	}
	return slices.Compact(urls)
}
