package discovery

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

// CheckStable returns an error if a name is known to change with the host or the container, because a
// member keeps its name and URL permanently. It rejects:
//
//   - a name that is derived from an address, such as ip-10-0-0-1
//   - a label that consists only of a container or task ID, as in Docker Swarm
//   - a label that contains a UUID
//   - the name of a Deployment's pod
//
// An ID is allowed in the name of a StatefulSet's pod, in a numbered series, and in the domain that all
// peers share. Every other name is accepted, however random it looks. An IP address in place of a name
// is also accepted, as is any peer with AsIs set. [Check] calls CheckStable.
func CheckStable(peers []Peer) error {
	shared := sharedLabels(peers)
	for _, p := range peers {
		unnamed := p.Name == "" || p.Name == p.Host
		bareAddress := hosturl.IsIP(p.Host) && unnamed
		if p.AsIs || bareAddress {
			continue
		}
		if why := unstable(strings.ToLower(named(p)), p, peers, shared); why != "" {
			return unusable("a peer is named after %s", why).
				with("peer: "+label(p)+"="+addrList(p.Addrs), "it would become another member when that value changes").
				hint(stableNameHint(p, shared))
		}
	}
	return nil
}

// named is the peer's name or, if that is only the first label of its host, the whole host: the
// rest must stay the same, too.
func named(p Peer) string {
	if p.Name == "" || p.Name == firstLabel(p.Host) {
		return p.Host
	}
	return p.Name
}

// sharedLabels is how many labels at the end all hosts have in common: they are not part of a
// member's name.
func sharedLabels(peers []Peer) int {
	if len(peers) == 0 {
		return 0
	}
	first := strings.Split(peers[0].Host, ".")
	if len(peers) == 1 && swarm(first) {
		return 1
	}
	domain := first[1:]
	for _, p := range peers {
		for len(domain) > 0 && !strings.HasSuffix(p.Host, "."+strings.Join(domain, ".")) {
			domain = domain[1:]
		}
	}
	return len(domain)
}

// unstable says which changing value a name is made from; "" if it seems stable.
func unstable(name string, p Peer, peers []Peer, shared int) string {
	for _, a := range p.Addrs {
		if slices.ContainsFunc(spellings(a), func(s string) bool { return containsSpelling(name, s) }) {
			return "its address " + a.String()
		}
	}
	labels := strings.Split(name, ".")
	own := len(labels)
	if name == p.Host {
		own -= shared
	}
	pod := isStatefulPod(labels[0], p.Host)
	for i, l := range labels[:own] {
		switch {
		case i == 0 && (isHash(l) || inConsul(labels)):
			return "a hash of its address (" + l + ")"
		case isAddress(l):
			return "an address (" + l + ")"
		case pod, i == 0 && isSeries(peers): // an ID in such a name is that of the whole set
		case isContainerID(l), hasUUID(l), isDeploymentPod(l):
			return "a random ID (" + l + ")"
		}
	}
	return ""
}

// withoutOrdinal returns NAME of a label NAME-ORDINAL, and "" for any other label. An ordinal has at
// most four digits, because the random suffix of a Deployment's pod has five characters.
func withoutOrdinal(label string) string {
	at := strings.LastIndex(label, "-")
	n, err := strconv.Atoi(label[at+1:])
	if at < 0 || err != nil || n > 9999 || strconv.Itoa(n) != label[at+1:] {
		return ""
	}
	return label[:at]
}

// isStatefulPod recognises the pod NAME-ORDINAL at the host POD.SERVICE.NAMESPACE.svc, in any cluster
// domain. The pod keeps that name, even if its release is named after a hash.
func isStatefulPod(name, host string) bool {
	labels := strings.Split(host, ".")
	return withoutOrdinal(name) != "" && len(labels) > 3 && slices.Contains(labels[3:], "svc")
}

// isSeries reports whether there are several peers, and all are named NAME-ORDINAL with one NAME.
func isSeries(peers []Peer) bool {
	stem := func(p Peer) string { return withoutOrdinal(firstLabel(strings.ToLower(named(p)))) }
	first := stem(peers[0])
	return len(peers) > 1 && first != "" && !slices.ContainsFunc(peers, func(p Peer) bool { return stem(p) != first })
}

// inConsul recognises ADDRESS.addr.DATACENTER.consul, for any domain, even if the address is
// not the one that the name resolves to.
func inConsul(labels []string) bool {
	if len(labels) <= 3 || labels[1] != "addr" {
		return false
	}
	address := labels[0]
	return (len(address) == 8 || len(address) == 32) && strings.Trim(address, hexDigits) == ""
}

// isAddress recognises an address that is not the peer's own, in spellings that a human would
// not use for a name.
func isAddress(label string) bool {
	if strings.Count(label, "-") < 3 {
		return false
	}
	m := regexp.MustCompile(`^(?:ip-?|ec2-)?(\d{1,3})-(\d{1,3})-(\d{1,3})-(\d{1,3})$`).FindStringSubmatch(label)
	return m != nil && !slices.ContainsFunc(m[1:], func(s string) bool { n, err := strconv.Atoi(s); return err != nil || n > 255 })
}

const (
	digits    = "0123456789"
	hexDigits = digits + "abcdef"
)

// containsSpelling reports whether a spelling is a separate part of a name, and not inside a longer
// number.
func containsSpelling(name, spelled string) bool {
	name = strings.NewReplacer(".", "-", "_", "-").Replace(name)
	more := digits
	if strings.ContainsAny(spelled, "abcdef") {
		more = hexDigits
	}
	for {
		before, after, found := strings.Cut(name, spelled)
		if !found {
			return false
		}
		if strings.TrimRight(before, more) == before && strings.TrimLeft(after, more) == after {
			return true
		}
		name = after
	}
}

// PodHash reports whether the first label of host looks like the hash that Kubernetes DNS generates
// from the address of a pod that has no host name.
func PodHash(host string) bool { return isHash(firstLabel(host)) }

// isHash recognises the labels that Kubernetes DNS makes from an address: the eight digits of
// a hash, each as the code of its character.
func isHash(label string) bool {
	raw, err := hex.DecodeString(label)
	return err == nil && len(raw) == 8 && strings.Trim(string(raw), hexDigits) == ""
}

// spellings are the ways to write an address in a name: 192-0-2-10, 192-000-002-010,
// 10-2-0-192, 192000002010, c000020a, 3221225994, 2001-db8--10.
func spellings(a netip.Addr) []string {
	raw := a.AsSlice()
	whole := hex.EncodeToString(raw)
	var plain, padded, back []string
	list := []string{whole}
	if a.Is4() {
		for _, b := range raw {
			plain = append(plain, strconv.Itoa(int(b)))
			padded = append(padded, fmt.Sprintf("%03d", b))
		}
		back = slices.Clone(plain)
		list = append(list, strconv.FormatUint(uint64(binary.BigEndian.Uint32(raw)), 10), strings.Join(padded, ""))
	} else {
		for i := 0; i < len(whole); i += 4 {
			padded = append(padded, whole[i:i+4])
			plain = append(plain, cmp.Or(strings.TrimLeft(whole[i:i+4], "0"), "0"))
		}
		back = strings.Split(whole, "") // as in ip6.arpa
		list = append(list, strings.ReplaceAll(a.String(), ":", "-"))
	}
	slices.Reverse(back)
	return append(list, strings.Join(plain, "-"), strings.Join(padded, "-"), strings.Join(back, "-"))
}

// hasUUID reports whether a label contains a UUID, as the name of a Nomad task does.
func hasUUID(label string) bool {
	return strings.Count(label, "-") >= 4 &&
		regexp.MustCompile(`(^|[-_])[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}([-_]|$)`).MatchString(label)
}

// isDeploymentPod recognises NAME-HASH-SUFFIX. Kubernetes writes the last two parts without vowels.
func isDeploymentPod(label string) bool {
	const alphabet = "bcdfghjklmnpqrstvwxz2456789"
	parts := strings.Split(label, "-")
	if len(parts) < 3 {
		return false
	}
	hash := parts[len(parts)-2]
	suffix := parts[len(parts)-1]
	return len(hash) >= 8 && len(hash) <= 10 && len(suffix) == 5 &&
		strings.ContainsAny(hash, digits) && strings.Trim(hash+suffix, alphabet) == ""
}

// isContainerID recognises a label that is only the ID of a container (12 or 64 hexadecimal digits), of
// an ECS task (32), or of a Swarm task (25 letters and digits). A word that only begins or ends with a
// number is no ID.
func isContainerID(label string) bool {
	hexadecimal := slices.Contains([]int{12, 32, 64}, len(label)) && strings.Trim(label, hexDigits) == ""
	base36 := len(label) == 25 && strings.Trim(label, digits+"abcdefghijklmnopqrstuvwxyz") == ""
	return (hexadecimal || base36) && regexp.MustCompile(`\d\D+\d|\D\d+\D`).MatchString(label)
}

// stableNameHint suggests what to do about an unstable name, depending on where it comes from. The last
// shared labels of the host are the domain.
func stableNameHint(p Peer, shared int) string {
	labels := strings.Split(p.Host, ".")
	if _, err := netip.ParseAddr(p.Host); err == nil {
		shared = 0 // an address has no domain
	}
	switch {
	case inConsul(labels):
		return "Consul uses such a target if the service is registered with an address; " +
			"remove that address, and the target is NODE.node.DC.consul"
	case isHash(labels[0]) || slices.Contains(labels, "svc"):
		return "set the pod's hostname and subdomain; a StatefulSet does so if its serviceName is the headless Service"
	case swarm(labels):
		return "a task of Docker Swarm has its random ID in its name; make one service for each member, and list them (static:)"
	}
	return "give each member a stable name, such as " + strings.Join(append([]string{"etcd-0"}, labels[len(labels)-shared:]...), ".")
}

// swarm recognises SERVICE.SLOT.TASK and SERVICE.NODE.TASK, Docker's names for a task's
// container; the network may follow.
func swarm(labels []string) bool {
	if len(labels) < 3 || !isContainerID(labels[2]) {
		return false
	}
	_, err := strconv.Atoi(labels[1])
	return err == nil || isContainerID(labels[1])
}
