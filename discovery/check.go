package discovery

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/phrase"
)

// Check checks a peer set. It must have exactly size peers (any number if size is 0), each with a legal
// name, a host, a port, at least one address and well-formed URLs; names,
// host:port pairs, URLs and address:port pairs are unique; no address is
// link-local, and none is a loopback address unless all are; and no name is
// made from an address or a random ID (CheckStable).
//
// Too few peers and a peer without an address are *Error of kind Retry; every
// other breach is Unusable.
func Check(peers []Peer, size int) error {
	if size > 0 && len(peers) > size {
		return &Error{
			Kind: Unusable, Stale: MaxTTL(peers), // a member may have just been replaced
			Msg: fmt.Sprintf("got %d of %d peers: %s", len(peers), size, hosts(peers)),
			Hints: []string{
				"if two clusters share one name, give each a service name suffix (discovery-srv-name), or set --size to the total number of members",
			},
		}
	}
	for _, p := range peers {
		if err := checkPeer(p); err != nil {
			return err
		}
	}
	if err := checkUnique(peers); err != nil {
		return err
	}
	if len(peers) == 0 || len(peers) < size {
		return &Error{
			Kind: Retry,
			Msg:  fmt.Sprintf("got %d of %s peers: %s", len(peers), atLeastOne(size), hosts(peers)),
			Seen: peers,
		}
	}
	if err := checkAddrs(peers); err != nil {
		return err
	}
	return CheckStable(peers)
}

func atLeastOne(size int) string {
	if size == 0 {
		return "at least 1"
	}
	return strconv.Itoa(size)
}

func unusable(format string, args ...any) error {
	return &Error{Kind: Unusable, Msg: fmt.Sprintf(format, args...)}
}

func checkPeer(p Peer) error {
	if err := hosturl.CheckHost(p.Host); err != nil {
		return unusable("peer %s: %v", label(p), err)
	}
	if p.Port == 0 {
		return unusable("peer %s: port 0 is not allowed", label(p))
	}
	if err := checkName(p.Name); err != nil {
		return unusable("peer %s: %v", label(p), err)
	}
	if len(p.PeerURLs) == 0 {
		return unusable("peer %s has no peer URL", label(p))
	}
	for _, raw := range slices.Concat(p.PeerURLs, p.ClientURLs) {
		u, err := hosturl.Parse(raw)
		if err != nil {
			return unusable("peer %s: URL %q: %v", label(p), raw, err)
		}
		if u.String() != raw {
			return unusable("peer %s: URL %q must be written %q", label(p), raw, u)
		}
	}
	site := hosturl.Join(p.Host, p.Port)
	if !slices.ContainsFunc(p.PeerURLs, func(u string) bool { return strings.HasSuffix(u, "://"+site) }) {
		return unusable("peer %s: none of its peer URLs %s is on %s", label(p), strings.Join(p.PeerURLs, ", "), site)
	}
	return nil
}

// checkName allows names that need no quotes in flags, environment files and initial-cluster.
func checkName(name string) error {
	if name == "" {
		return errors.New("the name is empty")
	}
	if len(name) > 253 {
		return fmt.Errorf("the name has %d characters, at most 253 are allowed", len(name))
	}
	for _, r := range name {
		alnum := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
		if !alnum && !strings.ContainsRune("-_.:", r) {
			return fmt.Errorf("the name %q has the character %q, a member name may have letters, digits and '-', '_', '.', ':'", name, r)
		}
	}
	return nil
}

func checkUnique(peers []Peer) error {
	names := map[string]Peer{}
	sites := map[string]Peer{}
	urls := map[string]Peer{}
	for _, p := range peers {
		site := hosturl.Join(p.Host, p.Port)
		if q, ok := sites[site]; ok {
			return unusable("%s is listed twice, as %s (%s) and as %s (%s)",
				site, q.Name, strings.Join(q.PeerURLs, ", "), p.Name, strings.Join(p.PeerURLs, ", "))
		}
		sites[site] = p
		if q, ok := names[strings.ToLower(p.Name)]; ok {
			return unusable("two peers have the name %s: %s and %s; give each member its own host name or name",
				p.Name, hosturl.Join(q.Host, q.Port), site)
		}
		names[strings.ToLower(p.Name)] = p
		for _, u := range slices.Concat(p.PeerURLs, p.ClientURLs) {
			if q, ok := urls[u]; ok {
				if q.Name == p.Name {
					return unusable("peer %s has the same URL, %s, for peers and for clients: a peer's record needs the port of listen-peer-urls, a client's record the port of listen-client-urls", label(p), u)
				}
				return unusable("peers %s and %s have the same URL %s", q.Name, p.Name, u)
			}
			urls[u] = p
		}
	}
	return nil
}

func checkAddrs(peers []Peer) error {
	var missing, found []string
	for _, p := range peers {
		if len(p.Addrs) == 0 {
			missing = append(missing, p.Host)
		} else {
			found = append(found, table([]Peer{p}))
		}
	}
	if len(missing) > 0 {
		return &Error{
			Kind: Retry,
			Msg:  fmt.Sprintf("no address for %s; have %s", strings.Join(missing, ", "), cmp.Or(strings.Join(found, ", "), "none")),
			Seen: peers,
		}
	}
	if err := checkSpecial(peers); err != nil {
		return err
	}
	return checkShared(peers)
}

// checkSpecial refuses addresses that other hosts cannot reach.
func checkSpecial(peers []Peer) error {
	var loops []string
	all := true
	for _, p := range peers {
		for _, a := range p.Addrs {
			switch {
			case a.IsLinkLocalUnicast() || a.Zone() != "":
				return unusable("%s has the link-local address %s, which other hosts cannot use", label(p), a)
			case a.IsUnspecified() || a.IsMulticast() || a == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
				return unusable("%s has the address %s, which cannot be the address of a host", label(p), a)
			case a.IsLoopback():
				loops = append(loops, fmt.Sprintf("%s=%s", p.Host, a))
			default:
				all = false
			}
		}
	}
	if len(loops) > 0 && !all {
		return unusable("a loopback address cannot be a member's address: %s; if it comes from /etc/hosts, remove it there; all peers: %s",
			strings.Join(loops, ", "), table(peers))
	}
	return nil
}

// checkShared refuses two peers with the same address and port.
func checkShared(peers []Peer) error {
	owners := map[netip.AddrPort][]Peer{}
	var shared []netip.AddrPort
	for _, p := range peers {
		for _, a := range p.Addrs {
			at := netip.AddrPortFrom(a, p.Port)
			owners[at] = append(owners[at], p)
			if len(owners[at]) == 2 {
				shared = append(shared, at)
			}
		}
	}
	if len(shared) == 0 {
		return nil
	}
	at := slices.MinFunc(shared, netip.AddrPort.Compare)
	if n := len(peers); n > 2 && len(owners[at]) == n {
		if !slices.ContainsFunc(peers, func(p Peer) bool { return len(p.Addrs) < 2 }) {
			return unusable("all %d members also have the address %s: if it is a virtual address, or that of a bridge on every host, remove it from the records; all peers: %s", n, at.Addr(), table(peers))
		}
		return unusable("all %d targets resolve to %s: check for a wildcard record (%s)", n, at.Addr(), hosts(peers))
	}
	return &Error{Kind: Unusable, Stale: MaxTTL(peers), Msg: fmt.Sprintf("ambiguous: %s are all %s; each member needs its own address or port; all peers: %s", // one may have the other's old address
		hosts(owners[at]), at, table(peers))}
}

// label is the name of a peer in messages.
func label(p Peer) string {
	switch {
	case p.Host == "":
		return plain(p.Name)
	case p.Name == "" || p.Name == p.Host:
		return plain(p.Host)
	}
	return plain(p.Name) + " (" + plain(p.Host) + ")"
}

// plain keeps an error on one line, whatever the names from the source are.
func plain(s string) string {
	if strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || !unicode.IsPrint(r) }) {
		return strconv.Quote(s)
	}
	return s
}

func hosts(peers []Peer) string {
	return phrase.List(peers, ", ", func(p Peer) string { return plain(p.Host) })
}

// table lists every peer with its addresses: a=192.0.2.10 b=192.0.2.11,2001:db8::11.
func table(peers []Peer) string {
	return phrase.List(peers, " ", func(p Peer) string { return plain(cmp.Or(p.Name, p.Host)) + "=" + addrList(p.Addrs) })
}

func addrList(addrs []netip.Addr) string { return phrase.List(addrs, ",", netip.Addr.String) }
