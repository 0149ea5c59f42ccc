// Package podname reads a Kubernetes pod's own DNS name, and compares other host names with it. The
// kubelet writes that name into /etc/hosts before any container starts, so it is known while the pod's
// DNS record is late or cached.
package podname

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

// Pod is what a hosts file shows about the pod that reads it. The zero value stands for a machine
// without such a name, and all of its comparisons are false.
type Pod struct {
	// Host is POD.SERVICE.NAMESPACE.svc.DOMAIN.
	Host string
	// Addrs are the addresses of Host, one for each address family.
	Addrs []netip.Addr

	own       parts
	fileHosts []string // all names in the file, including those of hostAliases
}

// parts are the labels of a host by their position in a pod's name. Those that it lacks are empty.
type parts struct{ pod, service, namespace, zone, domain string }

// serviceZone is the label below which Kubernetes has the names of all Services.
const serviceZone = "svc"

func split(host string) parts {
	var labels [5]string
	copy(labels[:], strings.SplitN(hosturl.Canonical(host), ".", len(labels)))
	return parts{pod: labels[0], service: labels[1], namespace: labels[2], zone: labels[3], domain: labels[4]}
}

// Parse takes the name from the first line "ADDRESS NAME POD" of a hosts file in which POD is the first
// label of hostname.
func Parse(hostsFile, hostname string) Pod {
	label := split(hostname).pod
	var p Pod
	for line := range strings.Lines(hostsFile) {
		addr, names := parseLine(line)
		p.fileHosts = append(p.fileHosts, names...)
		if len(names) != 2 || names[1] != label {
			continue
		}
		if p.Host == "" {
			p.Host = names[0]
		}
		if p.Host == names[0] {
			p.Addrs = append(p.Addrs, addr)
		}
	}
	p.own = split(p.Host)
	if p.own.pod != label || p.own.zone != serviceZone || hosturl.CheckHost(p.Host) != nil {
		return Pod{}
	}
	return p
}

// parseLine returns the address and the canonical names of a line. An invalid line has no names.
func parseLine(line string) (addr netip.Addr, names []string) {
	line, _, _ = strings.Cut(line, "#")
	fields := strings.Fields(line)
	if len(fields) == 0 {
		return netip.Addr{}, nil
	}
	addr, err := netip.ParseAddr(fields[0])
	if err != nil {
		return netip.Addr{}, nil
	}
	for _, name := range fields[1:] {
		names = append(names, hosturl.Canonical(name))
	}
	return addr.Unmap(), names
}

// Name is the first label of Host.
func (p Pod) Name() string { return p.own.pod }

// IsOwn reports whether host is this pod's name or its leading labels.
func (p Pod) IsOwn(host string) bool {
	return p.Host != "" && strings.HasPrefix(p.Host+".", hosturl.Canonical(host)+".")
}

// IsOtherPod reports whether host names another pod of this Kubernetes cluster. A host in the hosts
// file never does, because a cluster that has moved can keep its old names through hostAliases.
func (p Pod) IsOtherPod(host string) bool {
	h := split(host)
	inCluster := h.zone == serviceZone && (h.domain == "" || h.domain == p.own.domain)
	inFile := slices.Contains(p.fileHosts, hosturl.Canonical(host))
	return p.Host != "" && inCluster && !inFile && !p.HasNameAndNamespace(host)
}

// HasNameAndNamespace reports whether host has this pod's name and namespace, under any Service.
func (p Pod) HasNameAndNamespace(host string) bool {
	h := split(host)
	belowServices := h.zone == "" || h.zone == serviceZone
	return p.Host != "" && belowServices && h.pod == p.own.pod && h.namespace == p.own.namespace
}

// InOtherNamespace reports whether host may name a pod or a Service of another namespace. Without
// ".svc" that is only a guess, so the result is no reason to refuse anything.
func (p Pod) InOtherNamespace(host string) bool {
	h := split(host)
	switch {
	case p.Host == "", h.namespace == "":
		return false
	case h.zone != serviceZone && h.namespace == serviceZone: // SERVICE.NAMESPACE.svc is one label shorter.
		return h.service != p.own.namespace
	case h.zone == serviceZone, h.zone == "" && h.service == p.own.service:
		return h.namespace != p.own.namespace
	}
	return false
}
